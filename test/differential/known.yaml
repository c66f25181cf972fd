# The differences from upstream that are excused. docs/differential.md describes the keys and the patterns.
# Each entry and each rewriting names the `case`, `expression` or `example` that needs it; a run fails if it does not.

# Texts that say the same in other words: what fits the regular expression `text` is replaced by `is` in the answers of both.
same:
- text: '((?:Invalid|Unsupported) value: )(?:\[\]|\{\})(?=: )'
  is: '\1null'
  why: An empty list or map is shown as an absent one.
  example: |
    PATCH /apis/apps/v1/namespaces/generated/replicasets/seed?dryRun=All json-patch
      [{op: replace, path: /spec/template/metadata/labels, value: {}}]
- text: 'the provided IP \([^)]*\) is not in the valid range\. The range of valid IPs is [^/]*/\d+'
  is: 'the provided network does not match the current range'
  why: Upstream has both messages, for dry runs and for real ones.
  example: |
    POST /api/v1/namespaces/generated/services?dryRun=All
      {metadata: {name: fresh}, spec: {clusterIP: 192.0.2.1, ports: [{port: 80}]}}
- text: '(can.t (?:delete|set finalizers on)): .*, <nil>'
  is: '\1'
  why: Upstream appends the authorizer's reason and a missing error.
  case: security/optional-plugins
- text: '(persistentvolumeclaim "[^"]*" not found\.) (?:not found|preemption: .*Preemption is not helpful for scheduling\.)'
  is: '\1'
  why: Upstream's plugin for devices replaces what preemption has to say by an internal error.
  case: swapped/scheduling
- text: 'no new claims to deallocate, '
  is: ''
  why: The scheduler's message names only what has prevented the placement.
  case: swapped/scheduling
- text: '(initContainers\[)[1-9]\d*(\]\.ports\[\d+\]\.hostPort)'
  is: '\g<1>0\2'
  why: For a repeated host port upstream always names the first init container, Trireme the one that has the port.
  case: rare-rules
- text: 'json: cannot unmarshal number (?:-?\d{10,}|[\d.]+e\+?\d+) into [^\n]* of type int(?:32|64)'
  is: 'number out of range'
  why: The entries about overflows tell this fault from a wrong type.
  example: |
    PATCH /apis/scheduling.k8s.io/v1/priorityclasses/seed?dryRun=All merge
      {value: 9223372036854775807}
- text: '((?:Invalid|Unsupported|Duplicate) value: )\[?\{(?:"[A-Z][A-Za-z]+":|.*?,"Spec":).*?[}\]](?=: |$)'
  is: '\1{…}'
  why: Upstream shows its internal structures with the names of their Go fields, Trireme with those of the API.
  case: event-fields
- text: "(Forbidden: (?:pod updates may not change fields other than .*|existing ephemeral containers \\S+ may not be changed\
    |spec\\.persistentvolumesource is immutable after creation|spec is immutable after creation except .*))(?:\\n[-+@ \\xa0].*)+\\n?"
  is: '\1'
  why: After these four refusals upstream has a diff of Go structures, and Trireme a line for each changed field. Other lines stay.
  case: pod-resize
- text: '(json: cannot unmarshal \w+ into Go (?:value|struct field \S+)) of type \S+'
  is: '\1'
  why: Upstream names Go's types, of which many are another name of string.
  case: patch-with-wrong-types
- text: '(continue key is not valid): illegal base64 data at input byte \d+'
  is: '\1'
  why: Upstream says at which part Go's decoder has stopped.
  example: GET /api/v1/namespaces/generated/configmaps?continue=a
- text: '^invalid resource version: (?=resourceVersion: )'
  is: ''
  why: Upstream says it only where it reads from etcd.
  example: GET /api/v1/namespaces/generated/events?resourceVersion=a
- text: 'error decoding from json: (?=illegal base64)'
  is: ''
  why: The same decoder.
  example: |
    PATCH /api/v1/namespaces/generated/secrets/seed?dryRun=All strategic
      {data: {a: "-"}}
- text: '(Code: 4, Key: )/registry/'
  is: '\1/'
  why: Upstream leaves out the store's folder in dry runs.
  case: metadata-of-updates
- text: 'to \(core\.(\w+)\): unknown conversion'
  is: 'to (v1.\1): unknown conversion'
  why: Another internal name.
  example: |
    POST /api/v1/namespaces/generated/configmaps?dryRun=All
      {apiVersion: v1, kind: Secret, metadata: {name: fresh}}
- text: configration
  is: configuration
  why: Upstream has corrected the description of this column.
  until: '1.34'
  example: GET /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/seed table
- text: 'a valid label key( must consist of)'
  is: 'a qualified name\1'
  why: The same rule holds for names that are no label keys.
  since: '1.35'
  example: |
    POST /api/v1/namespaces/generated/configmaps?dryRun=All
      {metadata: {name: fresh, labels: {a/b/c: a}}}
- text: '(must be no more than 63) bytes'
  is: '\1 characters'
  why: A label's characters are single bytes.
  since: '1.35'
  example: |
    POST /api/v1/namespaces/generated/configmaps?dryRun=All
      {metadata: {name: fresh, labels: {a: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx}}}
- text: '(?<=[a-z])(?:\.(?!ObjectMeta\.)[A-Z]\w+)+(?=\.[a-z]\S*(?: of type |$))'
  is: ''
  why: The path of an ill-typed field has the names of JSON alone, without those of Go's embedded structs.
  since: '1.35'
  example: |
    POST /api/v1/namespaces/generated/pods?dryRun=All
      {spec: {volumes: [{fc: true}]}}
- text: '(non-standard .*) is invalid(?=: use)'
  is: '\1 will be considered invalid in a future Kubernetes release'
  why: The warning is given only where the value is still accepted.
  since: '1.36'
  case: warnings-of-other-kinds
- text: '(supported values: "Equal", "Exists"), "Lt", "Gt"'
  is: '\1'
  why: Upstream lists two operators of tolerations that it refuses.
  since: '1.35'
  example: |
    POST /api/v1/namespaces/generated/pods?dryRun=All
      {spec: {tolerations: [{key: a, operator: Gt}]}}

# A generated request with an empty list, map or byte string may get the answer that upstream gives to the request without it.
empty:
  why: Go tells empty from absent until the object is stored; Trireme's types never do.
  except: [things]  # a custom resource keeps them

meant:
- why: A fault of the request gets a 4xx status, where upstream fails with a 5xx.
  entries:
  - request: PATCH /** apply
    at: status
    upstream: '500 : failed to {{create typed patch object|convert new object}} (*'
    trireme: '422 Invalid:  "" is invalid: patch: Invalid value: "{…}": *'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All&fieldManager=a&force=true apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: seed}, immutable: text}
  - request: PATCH /** apply  # Trireme looks at the types of values after the conflicts.
    at: status
    upstream: '500 : failed to create typed patch object (*): *expected *'
    trireme: '409 Conflict: Apply failed with *'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All&fieldManager=a apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: seed}, data: {key: 1}}
  - request: PATCH /** strategic
    at: status
    upstream: '500 : {{map: .* does not contain declared merge key: |unknown patch type: }}*'
    trireme: '400 BadRequest: {{map: .* does not contain declared merge key: |unknown patch type: }}*'
    example: |
      PATCH /api/v1/namespaces/generated/serviceaccounts/seed?dryRun=All strategic
        {secrets: [{}]}
  - request: PATCH /** strategic
    at: status
    upstream: '500 : list element types are not identical*'
    trireme: '400 BadRequest: *'
    example: |
      PATCH /api/v1/namespaces/generated/serviceaccounts/seed?dryRun=All strategic
        {secrets: [a]}
  - request: '{{GET|PUT|PATCH}} /**'
    at: status
    upstream: '500 : *strconv.ParseUint: parsing "*": {{invalid syntax|value out of range}}'
    trireme: '400 BadRequest: *strconv.ParseUint: parsing "*": {{invalid syntax|value out of range}}'
    example: GET /api/v1/namespaces/generated/configmaps/seed?resourceVersion=a
  - request: PATCH /** apply
    with: '"managedFields": [null'
    at: status
    upstream: '500 : strconv.ParseUint: parsing "*": invalid syntax'
    trireme: '400 BadRequest: metadata.managedFields must be nil'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All&fieldManager=a apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: seed, resourceVersion: a, managedFields: [null]}}
  - request: POST /**
    at: status
    upstream: '500 : resourceVersion should not be set on objects to be created'
    trireme: '400 BadRequest: resourceVersion should not be set on objects to be created'
    example: |
      POST /api/v1/namespaces/generated/configmaps
        metadata: {name: fresh, resourceVersion: "1"}
  - request: PATCH /api/v1/namespaces/*/pods/a/ephemeralcontainers
    at: status
    upstream: '500 : ephemeral container b with envFrom referencing * does not reference that secret'
    trireme: '403 Forbidden: pods "a" is forbidden: ephemeral container b with envFrom referencing * does not reference that secret'
    case: mountable-secrets
  - request: PATCH /apis/apps/v1/namespaces/*/controllerrevisions/* strategic
    at: status
    upstream: '500 : unable to find api field in struct RawExtension for the json field "*"'
    trireme: '422 Invalid: ControllerRevision.apps "*" is invalid: data: Invalid value: *: field is immutable'
    example: |
      PATCH /apis/apps/v1/namespaces/generated/controllerrevisions/seed?dryRun=All strategic
        {data: {spec: {a: 2}}}
  - request: &definitions [POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions,
                           '{{PUT|PATCH}} /apis/apiextensions.k8s.io/v1/customresourcedefinitions/*']
    at: 'causes: spec.*.x-kubernetes-validations'
    upstream: ['InternalError: *: unable to convert structural schema to CEL declarations']
    trireme: ['FieldValueForbidden: Forbidden: rules need a schema with a type']
    example: |
      POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
        metadata: {name: things.fresh.example.com}
        spec: {group: fresh.example.com, scope: Cluster, names: {plural: things, kind: Thing}, versions: [{name: v1, served: true, storage: true,
               schema: {openAPIV3Schema: {type: object, properties: {a: {x-kubernetes-preserve-unknown-fields: true, x-kubernetes-validations: [{rule: "true"}]}}}}}]}

- why: Trireme accepts a harmless request that upstream refuses.
  entries:
  - request: PATCH /** apply  # An object that is created has no version to compare.
    with: '"resourceVersion": "{{[^"]*[^"\d]}}'
    at: status
    upstream: '500 : strconv.ParseUint: parsing "*": invalid syntax'
    trireme: '201 {{\w+}}'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/fresh?dryRun=All&fieldManager=a apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: fresh, resourceVersion: a}}
  - request: POST /api/v1/namespaces/*/podtemplates
    with: 'scheduler.alpha.kubernetes.io/tolerations: x'  # The annotation has had no effect since 1.8.
    at: status
    upstream: '422 Invalid: PodTemplate "tolerations-annotation"'
    trireme: '201 {"kind": "PodTemplate", *'
    case: rare-rules
  - request: PATCH /apis/autoscaling/v2/namespaces/*/horizontalpodautoscalers/* json-patch  # An emptied list takes the defaults.
    with: '{"op": "remove", "path": "/spec/behavior/{{scaleUp|scaleDown}}/policies/0"}'
    at: status
    upstream: '422 Invalid: * is invalid: spec.behavior.{{scaleUp|scaleDown}}.policies: Required value: must specify at least one Policy'
    trireme: '200 HorizontalPodAutoscaler'
    example: |
      PATCH /apis/autoscaling/v2/namespaces/generated/horizontalpodautoscalers/seed?dryRun=All json-patch
        [{op: remove, path: /spec/behavior/scaleUp/policies/0}]
  - request: '{{PUT|PATCH}} /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/*/status'
    at: status
    upstream: '422 Invalid: * is invalid: status.typeChecking.expressionWarnings[{{\d+}}].fieldRef: Invalid value: "*": invalid JSONPath: *'
    trireme: 200 ValidatingAdmissionPolicy
    example: |
      PATCH /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/seed/status?dryRun=All merge
        status: {typeChecking: {expressionWarnings: [{fieldRef: "a[", warning: a}]}}
  - request: '{{PUT|PATCH}} /apis/batch/v1/namespaces/*/jobs/*/status'
    with: '"startTime": "{{[^"]*}}.5Z"'  # Fractions are not stored, so they are not compared.
    at: 'causes: status.completionTime'
    upstream: ['FieldValueInvalid: Invalid value: "<time>": must be equal to or after `startTime`']
    trireme: []
    example: |
      PATCH /apis/batch/v1/namespaces/generated/jobs/seed-plain/status?dryRun=All merge
        status: {startTime: "2026-01-01T00:00:00.5Z", completionTime: "2026-01-01T00:00:00Z"}

- why: An applied custom resource is pruned and checked before it is validated, as in any other write (docs/limits.md).
  entries:
  - request: &apply-of-thing PATCH /apis/seed.example.com/v1/namespaces/*/things/* apply  # Upstream counts a member that it then prunes.
    with: &unknown-member '"{{free|inner}}": {"{{(?!a")}}'
    at: body.metadata.generation
    upstream: 2
    trireme: 1
    example: &pruned-member |
      PATCH /apis/seed.example.com/v1/namespaces/generated/things/seed?dryRun=All&fieldManager=a&force=true apply
        {apiVersion: seed.example.com/v1, kind: Thing, spec: {open: {inner: {x: 1}}}}
  - request: *apply-of-thing
    with: *unknown-member
    at: headers.warning
    upstream: (nothing)
    trireme: ['299 - "unknown field \"spec.{{rows\[\d+\]\.free|open\.inner}}.*\""']
    example: *pruned-member
  - request: *apply-of-thing
    at: 'causes: patch'
    upstream: []
    trireme: ['FieldValueInvalid: Invalid value: "{…}": spec.embedded.metadata: Invalid value: *']
    example: |
      PATCH /apis/seed.example.com/v1/namespaces/generated/things/seed?dryRun=All&fieldManager=a&force=true apply
        {apiVersion: seed.example.com/v1, kind: Thing, spec: {embedded: {metadata: {creationTimestamp: now}}}}
  - request: *apply-of-thing
    at: status
    upstream: '{{200|201}} Thing'
    trireme: '422 Invalid:  "" is invalid: patch: Invalid value: "{…}": parsing time "*'
    example: |
      PATCH /apis/seed.example.com/v1/namespaces/generated/things/seed?dryRun=All&fieldManager=a&force=true apply
        {apiVersion: seed.example.com/v1, kind: Thing, metadata: {creationTimestamp: now}}

- why: Trireme refuses a wrong request that upstream overlooks.
  entries:
  - request: &service ['POST /api/v1/namespaces/*/services', '{{PUT|PATCH}} /api/v1/namespaces/*/services/*']
    with: dryRun=All  # Upstream checks the range only in a real write.
    at: status
    upstream: '{{200|201}} Service'
    trireme: '422 Invalid: Service "*" is invalid: spec.ports[{{\d+}}].nodePort: Invalid value:
      {{(?!3[01]\d{3}:|32[0-6]\d\d:|327[0-5]\d:|3276[0-7]:)\d+}}: provided port is not in the valid range. The range of valid ports is 30000-32767'
    example: |
      POST /api/v1/namespaces/generated/services?dryRun=All
        {metadata: {name: fresh}, spec: {type: NodePort, ports: [{port: 80, nodePort: 2}]}}
  - request: *service
    with: dryRun=All
    at: status
    upstream: '{{200|201}} Service'
    trireme: '500 InternalError: Internal error occurred: failed to allocate requested HealthCheck NodePort
      {{(?!3[01]\d{3}:|32[0-6]\d\d:|327[0-5]\d:|3276[0-7]:)\d+}}: provided port is not in the valid range. The range of valid ports is 30000-32767'
    example: |
      POST /api/v1/namespaces/generated/services?dryRun=All
        {metadata: {name: fresh}, spec: {type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 1, ports: [{port: 80}]}}
  - request: PATCH /** apply
    with: '"managedFields": [null'
    at: status
    upstream: '{{200|201}} {{\w+}}'
    trireme: '400 BadRequest: metadata.managedFields must be nil'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All&fieldManager=a apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: seed, managedFields: [null]}}
  - request: *service
    with: dryRun=All
    at: 'causes: spec.ports[*].nodePort'
    upstream: []
    trireme: ['FieldValueInvalid: Invalid value:
      {{(?!3[01]\d{3}:|32[0-6]\d\d:|327[0-5]\d:|3276[0-7]:)\d+}}: provided port is not in the valid range. The range of valid ports is 30000-32767']
    example: &highest-node-port |
      POST /api/v1/namespaces/generated/services?dryRun=All
        {metadata: {name: fresh}, spec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80, nodePort: 65535}]}}
  - request: POST /apis/certificates.k8s.io/v1/certificatesigningrequests
    at: 'causes: metadata.{{name|generateName}}'
    upstream: []
    trireme: ['FieldValueInvalid: Invalid value: "*": may not {{contain|be}} *']
    example: |
      POST /apis/certificates.k8s.io/v1/certificatesigningrequests?dryRun=All
        metadata: {name: a/b}
  - expression: "self.s.indexOf('', 30)"
    at: value
    upstream: = 30
    trireme: 'index out of range: 30 evaluating rule: cannot be shown'

- why: Upstream's integers overflow.
  entries:
  - request: kubectl apply -f -
    at: errors[…]
    upstream: ['Warning: spec.resources.requests[storage]: fractional byte value "10Pi" is invalid, must be an integer']
    trireme: (nothing)
    case: large-quantities
  - request: '{{POST|PUT|PATCH}} /**'
    at: headers.warning
    upstream: ['299 - "*: fractional byte value \"{{10Pi|100E}}\" is invalid, must be an integer"']
    trireme: (nothing)
    example: |
      POST /api/v1/namespaces/generated/persistentvolumeclaims?dryRun=All
        {metadata: {name: fresh}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Pi}}}}
  - request: '{{POST|PUT|PATCH}} /**'
    at: 'causes: *]'
    upstream: ['FieldValueInvalid: Invalid value: "{{10Pi|100E}}": must be an integer']
    trireme: []
    example: |
      POST /api/v1/namespaces/generated/pods?dryRun=All
        {metadata: {name: fresh}, spec: {containers: [{name: a, resources: {limits: {example.com/a: 10Pi}}}]}}
  - request: '{{POST|PUT|PATCH}} /**'
    at: status
    upstream: '422 Invalid: * is invalid: {{\[?(\S+: Invalid value: "(10Pi|100E)": must be an integer(, )?)+\]?}}'
    trireme: '{{200|201}} {{\w+}}'
    example: |
      POST /api/v1/namespaces/generated/pods?dryRun=All
        {metadata: {name: fresh}, spec: {containers: [{name: a, image: a, resources: {limits: {example.com/a: 10Pi}}}]}}
  - request: &decoded-loosely ['PATCH /** {{strategic|apply}}']
    with: &beyond-int32 ': {{\[?(214748364[89]|922337203685477580[78])}}'
    at: status
    upstream: '{{200|201}} {{\w+}}'
    trireme: '422 Invalid:  "" is invalid: patch: Invalid value: "{…}": number out of range'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All strategic
        metadata: {generation: 9223372036854775808}
  - request: *decoded-loosely
    with: *beyond-int32
    at: 'causes: patch'
    upstream: []
    trireme: ['FieldValueInvalid: Invalid value: "{…}": number out of range']
    example: |
      PATCH /apis/scheduling.k8s.io/v1/priorityclasses/seed?dryRun=All strategic
        {value: 9223372036854775808}
  - request: *service  # A dry run takes the request's highest port plus one.
    with: [dryRun=All, '"nodePort": {{6553[56]|2147483647}}']
    at: 'causes: spec.healthCheckNodePort'
    upstream: ['FieldValueInvalid: Invalid value: {{6553[67]|-<hash>}}: must be between 1 and 65535, inclusive']
    trireme: []
    example: *highest-node-port

- why: A deletion with a body honours dryRun in its query; upstream deletes the object.
  entries:
  - request: GET /api/v1/namespaces/*/configmaps/a
    at: status
    upstream: '404 NotFound: configmaps "a" not found'
    trireme: '200 {"kind": "ConfigMap", *'
    case: deletion-options-in-body-and-query

- why: A client whose server was restored from a backup lists again, instead of waiting for ever.
  entries:
  - request: GET /api/v1/namespaces/*/configmaps
    with: watch=true*resourceVersion=999999999
    at: body
    upstream: ''
    trireme:
      type: ERROR
      object: {kind: Status, apiVersion: v1, metadata: {}, status: Failure, reason: Expired, code: 410,
               message: 'resource version 999999999 is newer than the store''s newest, {{\d+}}'}
    case: client-watch

- why: A client cannot set a field that the server computes.
  entries:
  - request: '{{POST|PUT|PATCH}} /**'
    with: '"{{(/metadata/)?}}selfLink"'
    at: body.metadata.selfLink
    upstream: <link>
    trireme: (nothing)
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All merge
        metadata: {selfLink: a}
  - request: POST /**  # A dry run has no version, and upstream answers with the one of the request.
    with: [dryRun=All, &version-that-is-no-number '"resourceVersion": "{{[^"]*[^"\d]}}']
    at: body.metadata.resourceVersion
    upstream: <revision>
    trireme: (nothing)
    example: |
      POST /api/v1/namespaces/generated/configmaps?dryRun=All
        metadata: {name: fresh, resourceVersion: a}
  - request: POST /** protobuf
    with: [dryRun=All, *version-that-is-no-number]
    at: body.protobuf.2[0].1[0].6[0]
    upstream: <revision>
    trireme: ''
    example: |
      POST /api/v1/namespaces/generated/configmaps?dryRun=All protobuf
        metadata: {name: fresh, resourceVersion: a}
  - request: PATCH /**/fresh* apply  # The generator's objects of this name do not exist before its dry runs.
    with: [dryRun=All, '"deletionTimestamp": "']
    at: body.metadata.deletionTimestamp
    upstream: <time>
    trireme: (nothing)
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/fresh?dryRun=All&fieldManager=a apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: fresh, deletionTimestamp: "2026-01-01T00:00:00Z"}}
  - request: POST /apis/authentication.k8s.io/v1/tokenreviews  # Upstream returns the request's status with its refusal.
    with: '"status": {"{{user|audiences}}"'
    at: body.status.{{audiences|user\.(username|uid|groups|extra)}}
    upstream: {one of: [(as sent), <uid>]}
    trireme: (nothing)
    example: |
      POST /apis/authentication.k8s.io/v1/tokenreviews
        {spec: {token: a}, status: {user: {groups: [a]}}}
  - request: POST /apis/authentication.k8s.io/v1/tokenreviews protobuf
    with: '"status": {"{{user|audiences}}"'
    at: body.protobuf.2[0].3[0].{{4|2\[0\]\.[1-3](\[0\])?}}
    upstream: (as sent)
    trireme: {one of: ['', (nothing)]}
    example: |
      POST /apis/authentication.k8s.io/v1/tokenreviews protobuf
        {spec: {token: a}, status: {user: {groups: [a]}}}
  - request: [POST /api/v1/namespaces/*/pods, PATCH /api/v1/namespaces/*/pods/fresh* apply]
    with: ['"status": {*"qosClass": "', '{{\A(?!.*"resources")}}']  # A pod without resources is BestEffort.
    at: body.status.qosClass
    upstream: (as sent)
    trireme: BestEffort
    example: |
      POST /api/v1/namespaces/generated/pods?dryRun=All
        {metadata: {name: fresh}, spec: {containers: [{name: a, image: a}]}, status: {qosClass: Guaranteed}}

- why: An error names the path and the value that are wrong, where upstream names others.
  entries:
  - request: '{{POST|PUT|PATCH}} /**'
    at: 'causes: *spec'
    upstream: ['FieldValueInvalid: Invalid value: null: must match dataSourceRef']
    trireme: ['FieldValueInvalid: Invalid value: "*spec.dataSource": must match dataSourceRef']
    example: |
      PATCH /api/v1/namespaces/generated/persistentvolumeclaims/seed-from?dryRun=All merge
        spec: {dataSource: {name: other}}
  - request: '{{POST|PUT|PATCH}} /**'
    at: 'causes: *.volumes[*].projected'
    upstream: ['FieldValueInvalid: Invalid value: "*": conflicting duplicate paths']
    trireme: ['FieldValueInvalid: Invalid value: "*": conflicting duplicate paths']
    example: |
      PATCH /api/v1/namespaces/generated/podtemplates/seed?dryRun=All merge
        template: {spec: {volumes: [{name: v, projected: {sources: [{secret: {name: s, items: [{key: a, path: p}, {key: b, path: p}]}}]}}]}}
  - request: '{{POST|PUT|PATCH}} /**'
    at: 'causes: *.volumes[*].downwarAPI'
    upstream: &second-source ['FieldValueForbidden: Forbidden: may not specify more than 1 volume type']
    trireme: []
    example: &downward-beside-another |
      PATCH /api/v1/namespaces/generated/podtemplates/seed?dryRun=All merge
        template: {spec: {volumes: [{name: v, emptyDir: {}, downwardAPI: {}}]}}
  - request: '{{POST|PUT|PATCH}} /**'
    at: 'causes: *.volumes[*].downwardAPI'
    upstream: []
    trireme: *second-source
    example: *downward-beside-another
  - request: *definitions
    at: 'causes: spec.*.items.properties[*].type'
    upstream: ['FieldValueInvalid: Invalid value: "object": must be a scalar type if parent array''s x-kubernetes-list-type is map']
    trireme: ['FieldValueInvalid: Invalid value: "array": must be a scalar type if parent array''s x-kubernetes-list-type is map']
    example: |
      POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
        metadata: {name: things.fresh.example.com}
        spec: {group: fresh.example.com, scope: Cluster, names: {plural: things, kind: Thing}, versions: [{name: v1, served: true, storage: true,
               schema: {openAPIV3Schema: {type: object, properties: {a: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [k],
               items: {type: object, required: [k], properties: {k: {type: array, items: {type: string}}}}}}}}}]}
  - request: PATCH /apis/resource.k8s.io/v1/resourceslices/* strategic
    at: headers.warning[*]
    upstream: '299 - "unknown field \"spec.devices[*].{{attributes|capacity}}.*\""'
    trireme: '299 - "unknown field \"spec.devices[*].{{attributes|capacity}}.*.*\""'
    example: |
      PATCH /apis/resource.k8s.io/v1/resourceslices/seed?dryRun=All strategic
        spec: {devices: [{name: a, attributes: {a: {int: 1, unknown: 1}}}]}

- why: A refusal gives a reason that upstream omits.
  entries:
  - request: PATCH /** json-patch
    at: 'causes: patch'
    upstream: []
    trireme: [': {{(add|remove|replace|test) operation does not apply: .*|testing value \S* failed}}']
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All json-patch
        [{op: test, path: /data, value: {}}]
  - request: PATCH /apis/apps/v1/namespaces/*/statefulsets/a json-patch
    at: body.details.causes
    upstream: (nothing)
    trireme: [{field: patch, message: '{{(add|remove|replace|test) operation does not apply: .*|testing value \S* failed}}'}]
    case: json-patch-without-target
  - request: kubectl patch configmap a --type=json *
    at: errors[0]
    upstream: 'The request is invalid: the server rejected our request due to an error in our request'
    trireme: 'The request is invalid: patch: testing value /data/q failed'
    case: kubectl-edit-and-replace
  - request: POST /apis/authentication.k8s.io/v1/tokenreviews
    at: body.{{status\.error|protobuf\.2\[0\]\.3\[0\]\.3\[0\]}}
    upstream: invalid bearer token
    trireme: {one of: ['invalid bearer token: no authenticator knows it', tokens of this kind are meant for the API server only]}
    example: |
      POST /apis/authentication.k8s.io/v1/tokenreviews
        spec: {token: a}
  - request: kubectl get namespace $NS -o jsonpath=*.message}'
    at: output[0]
    upstream: '* may be waiting on finalization All content successfully removed All content-preserving finalizers finished'
    trireme: '* may be waiting on finalization Some resources are remaining: pods. has 1 resource instances
      Some content in the namespace has finalizers remaining: example.com/keep in 1 resource instances'
    case: ordered-namespace-deletion

- why: A fault is reported once, at its cause.
  entries:
  - request: ['POST /api/v1/nodes', '{{PUT|PATCH}} /api/v1/nodes/*']
    at: 'causes: spec.podCIDRs'
    upstream: ['InternalError: Internal error: invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR*']
    trireme: []
    example: |
      POST /api/v1/nodes?dryRun=All
        {metadata: {name: fresh}, spec: {podCIDRs: [10.244.9.0/24, a]}}
  - request: '{{PUT|PATCH}} /apis/resource.k8s.io/v1/namespaces/*/{{resourceclaims|resourceclaimtemplates}}/*'
    until: '1.34'
    at: 'causes: spec.*.cel.expression'  # Both refuse the change of an immutable selector; Trireme does not compile it.
    upstream: ['FieldValueInvalid: Invalid value: "*": {{compilation failed: |must evaluate to bool}}*']
    trireme: []
    example: |
      PATCH /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims/seed?dryRun=All json-patch
        [{op: replace, path: /spec/devices/requests/0/exactly/selectors/0/cel/expression, value: a}]
  - request: *definitions
    at: 'causes: spec.*.default'
    upstream: ['FieldValueInvalid: Invalid value: "*": rule compile error: compilation failed: *']
    trireme: []
    example: &default-with-broken-rule |
      POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
        metadata: {name: things.fresh.example.com}
        spec: {group: fresh.example.com, scope: Cluster, names: {plural: things, kind: Thing}, versions: [{name: v1, served: true, storage: true,
               schema: {openAPIV3Schema: {type: object, properties: {a: {type: string, default: a, x-kubernetes-validations: [{rule: b}]}}}}}]}
  - request: *definitions
    with: '"default": '
    at: 'causes: spec.*.x-kubernetes-validations[*].rule'
    upstream: []
    trireme: ['FieldValueInvalid: Invalid value: {…}: compilation failed: *']
    example: *default-with-broken-rule

- why: Parsers and descriptions have their own wording.
  entries:
  - request: GET /**
    at: body.{{(object\.)?}}columnDefinitions[{{\d+}}].description
    upstream: '{{([A-Za-z`].*)?}}'
    trireme: '{{[A-Z][^\n]*(\.| in the roleBinding)}}'
    example: GET /api/v1/namespaces/generated/configmaps table
  - request: kubectl explain books
    at: output[…]
    upstream:
    - '    APIVersion defines the versioned schema of this representation of an object.'
    - '    Servers should convert recognized schemas to the latest internal value, and'
    - '    may reject unrecognized values. More info:'
    - '    Kind is a string value representing the REST resource this object'
    - '    represents. Servers may infer this from the endpoint the client submits'
    - '    requests to. Cannot be updated. In CamelCase. More info:'
    trireme:
    - '    APIVersion defines the version in which this object is written:'
    - '    GROUP/VERSION, or VERSION alone for the core group. Servers convert between'
    - '    the versions they serve and refuse others. More info:'
    - '    Kind is the kind of REST resource that this object represents, in CamelCase.'
    - '    It cannot be changed. More info:'
    case: explain-custom-resource
  - expression: "self.s.matches('(' + self.mode)"
    at: value
    upstream: 'error parsing regexp: missing closing ): `(fast` evaluating rule: cannot be shown'
    trireme: 'error parsing regexp: missing ): (fast evaluating rule: cannot be shown'
  - expression: ip(self.s).family()
    at: value
    upstream: 'IP Address "*" parse error during conversion from string: ParseAddr("*"): unable to parse IP evaluating rule: cannot be shown'
    trireme: 'IP Address "*" parse error during conversion from string evaluating rule: cannot be shown'
  - expression: ['1 +', '(1', in]
    at: errors
    upstream: 'ERROR: <input>:1:{{\d+}}: Syntax error: *'
    trireme: 'ERROR: <input>:1:{{\d+}}: Syntax error: unexpected *'
  - request: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
    at: body.details.causes[*].message
    upstream: 'Invalid value: "{{1 \+|192\.0\.2\.1}}": compilation failed: ERROR: <input>:1:{{\d+}}: Syntax error: mismatched input *'
    trireme: 'Invalid value: "{{1 \+|192\.0\.2\.1}}": compilation failed: ERROR: <input>:1:{{\d+}}: Syntax error: unexpected *'
    case: policy-expressions
  - request: '{{POST|PUT|PATCH}} /apis/{{admissionregistration|apiextensions|resource}}.k8s.io/**'
    at: 'causes: *{{[eE]xpression|\.rule}}'
    upstream: &syntax-error ['FieldValueInvalid: Invalid value: *compilation failed: ERROR: <input>:*: Syntax error: *']
    trireme: *syntax-error
    example: |
      POST /apis/resource.k8s.io/v1/deviceclasses?dryRun=All
        {metadata: {name: fresh}, spec: {selectors: [{cel: {expression: a b}}]}}
  - request: PATCH /** apply  # Both answer 500. Upstream shows Go's values and lists all faults; Trireme names the first.
    at: body.message
    upstream: 'failed to create typed patch object (*): *'
    trireme: 'failed to create typed patch object (*): .*: {{expected (map|list)|field not declared in schema|element \d+ is null|an element of a list lacks its key "\w+"|duplicate entries for key .*}}'
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All&fieldManager=a apply
        {apiVersion: v1, kind: ConfigMap, metadata: {name: seed}, data: text}
  - request: GET /api/v1/namespaces/*/configmaps
    with: continue=nonsense
    at: body.message
    upstream: 'invalid continue token: continue key is not valid: invalid character * looking for beginning of value'
    trireme: 'invalid continue token: continue key is not valid'
    case: client-pages
  - request: POST /api/v1/namespaces/*/configmaps json
    at: body.message
    upstream: "the object provided is unrecognized (must be of type ConfigMap): couldn't get version/kind; json parse error: unexpected end *"
    trireme: 'ConfigMap in version "v1" cannot be handled as a ConfigMap: json: invalid document: *'
    case: malformed-requests
  - request: POST /api/v1/namespaces/*/configmaps json
    at: body.message
    upstream: "the object provided is unrecognized (must be of type ConfigMap): couldn't get version/kind; json parse error: json: cannot unmarshal array into Go value { APIVersion * } (5b5d0a)"
    trireme: "the object provided is unrecognized (must be of type ConfigMap): couldn't get version/kind; json parse error: not an object (5b5d0a)"
    case: malformed-requests
  - request: POST /api/v1/namespaces/*/configmaps json
    at: body.message
    upstream: 'ConfigMap in version "v2" cannot be handled as a ConfigMap: no kind "ConfigMap" is registered for version "v2" in scheme "*"'
    trireme: 'ConfigMap in version "v2" cannot be handled as a ConfigMap: no kind "ConfigMap" is registered for version "v2"'
    case: malformed-requests
  - request: &not-acceptable "GET /api/v1/namespaces/*/configmaps 'Accept: text/html'"
    at: body.message
    upstream: '406: Not Acceptable*Available representations: *'
    trireme: 'only the following media types are accepted: application/json, application/yaml, application/vnd.kubernetes.protobuf'
    case: malformed-requests
  - request: &not-a-patch "PATCH /api/v1/namespaces/*/configmaps/a 'Content-Type: application/json'"
    at: body.message
    upstream: '415: Unsupported Media Type'
    trireme: 'the body of the request was in an unknown format - accepted media types include: *'
    case: malformed-requests
  - request: [*not-acceptable, *not-a-patch]
    at: body.details
    upstream: {}
    trireme: (nothing)
    case: malformed-requests

- why: A path that is not served gets a Status, as every other error does.
  entries:
  - request: &not-served [GET /nothing, GET /apis/nothing.example.com/v1]
    at: body
    upstream: "404 page not found\n"
    trireme: {kind: Status, apiVersion: v1, metadata: {}, status: Failure, reason: NotFound, details: {}, code: 404,
              message: the server could not find the requested resource}
    case: client-discovery
  - request: *not-served
    at: headers.content-type[0]
    upstream: text/plain; charset=utf-8
    trireme: application/json
    case: client-discovery
  - request: kubectl get dbs
    at: errors[0]
    upstream: 'Error from server (NotFound): Unable to list "*": the server could not find the requested resource (get dbs.operator.example.com)'
    trireme: 'Error from server (NotFound): Unable to list "*": the server could not find the requested resource'
    case: operator-custom-resources

- why: Trireme sends a warning that upstream loses.
  entries:
  - request: ['POST /api/v1/namespaces/*/replicationcontrollers', '{{PUT|PATCH}} /api/v1/namespaces/*/replicationcontrollers/*']
    at: headers.warning
    upstream: (nothing)
    trireme: ['299 - "spec.template.{{spec|metadata}}.*"']
    example: |
      PATCH /api/v1/namespaces/generated/replicationcontrollers/seed?dryRun=All merge
        spec: {template: {spec: {imagePullSecrets: [{name: a}, {name: a}]}}}

- why: Trireme warns of a field that its kubelet does not honour (docs/limits.md).
  entries:
  - request: '{{POST|PUT|PATCH}} /apis/storage.k8s.io/v1/csidrivers**'
    with: seLinuxMount
    at: headers.warning
    upstream: (nothing)
    trireme: ['299 - "spec.seLinuxMount: *"']
    example: |
      POST /apis/storage.k8s.io/v1/csidrivers?dryRun=All
        {metadata: {name: fresh}, spec: {seLinuxMount: true}}

- why: An empty list or byte string equals an absent one, and has no field manager.
  entries:
  - request: '{{POST|PUT|PATCH}} /apis/certificates.k8s.io/v1/certificatesigningrequests**'
    at: 'causes: spec.request'
    upstream: ['FieldValueInvalid: Invalid value: null: PEM block type must be CERTIFICATE REQUEST']
    trireme: ['FieldValueInvalid: Invalid value: "": PEM block type must be CERTIFICATE REQUEST']
    example: |
      POST /apis/certificates.k8s.io/v1/certificatesigningrequests?dryRun=All
        metadata: {name: fresh}
  - request: POST /apis/authorization.k8s.io/v1/**accessreviews
    at: body.spec.extra.*
    upstream: null
    trireme: []
    example: |
      POST /apis/authorization.k8s.io/v1/subjectaccessreviews
        spec: {user: a, extra: {a: null}, nonResourceAttributes: {path: /, verb: get}}
  - request: '{{POST|PATCH}} /apis/discovery.k8s.io/v1/namespaces/*/endpointslices**'
    at: '{{body|stored}}.metadata.managedFields[0].fieldsV1.[f:endpoints]'
    upstream: {}
    trireme: (nothing)
    case: generation-of-endpoint-slice
  - request: POST /apis/storage.k8s.io/v1/csinodes
    with: 'drivers: []'
    at: body.metadata.managedFields
    upstream: [{<<: &by-the-suite {manager: unknown, operation: Update, apiVersion: '*', time: <time>, fieldsType: FieldsV1},
                fieldsV1: {'f:spec': {'f:drivers': {}}}}]
    trireme: (nothing)
    case: node-authorizer
  - request: [PUT /api/v1/namespaces/*/limitranges/a, PUT /apis/rbac.authorization.k8s.io/v1/namespaces/*/roles/a]
    with: '{{limits|rules}}: []'
    at: body.metadata.managedFields
    upstream: [{<<: *by-the-suite, fieldsV1: {one of: [{'f:spec': {'f:limits': {}}}, {'f:rules': {}}]}}]
    trireme: (nothing)
    case: update-creates
  - request: GET /** metadata-list
    at: body.items
    upstream: null
    trireme: []
    example: GET /api/v1/namespaces/generated/events?labelSelector=a metadata-list
  - request: &slices '{{GET|POST|PUT|PATCH}} /apis/resource.k8s.io/v1/resourceslices**'
    until: '1.34'
    at: body*.spec.devices
    upstream: null
    trireme: (nothing)
    example: &slice-without-devices |
      PATCH /apis/resource.k8s.io/v1/resourceslices/seed?dryRun=All merge
        spec: {devices: null}
  - request: *slices
    until: '1.34'
    at: body*.metadata.managedFields[*].fieldsV1.[f:spec].[f:devices]
    upstream: {}
    trireme: (nothing)
    example: *slice-without-devices
  - request: '{{PUT|PATCH}} /apis/apiextensions.k8s.io/v1/customresourcedefinitions/*/status'
    at: body.status.conditions
    upstream: []
    trireme: null
    example: |
      PATCH /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.seed.example.com/status?dryRun=All merge
        status: {conditions: []}

- why: Trireme records field managers where upstream gives up because of a malformed part.
  entries:
  - request: '{{GET|POST|PUT|PATCH}} /api/v1/namespaces/*/serviceaccounts**'  # A secret without a name has no key.
    with: '{{"secrets": \[(.*, )?(null|\{(?!"name": "[^"]))|"/secrets/\d}}'
    at: body*.metadata.managedFields
    upstream: (nothing)
    trireme: [{<<: *by-the-suite, manager: '{{unknown|a|b|c}}', fieldsV1: '*'}]
    example: |
      POST /api/v1/namespaces/generated/serviceaccounts?dryRun=All
        {metadata: {name: fresh}, secrets: [{}]}

- why: What a write does not store has no field manager, and is no new generation.
  entries:
  - request: &reviews 'POST /apis/{{authentication|authorization}}.k8s.io/v1/**reviews'
    at: body.metadata.managedFields
    upstream: [{<<: *by-the-suite, fieldsV1: '*'}]
    trireme: (nothing)
    example: |
      POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews
        spec: {nonResourceAttributes: {path: /, verb: get}}
  - request: *reviews  # Trireme returns the request's entries.
    with: '"managedFields": [{'
    at: body.metadata.managedFields[0].{{apiVersion|fieldsType|fieldsV1|manager|operation|time}}
    upstream: {one of: ['auth*.k8s.io/v1', FieldsV1, {'f:spec': '*'}, unknown, Update, <time>]}
    trireme: {one of: [(nothing), (as sent)]}
    example: |
      POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews
        {metadata: {managedFields: [{fieldsType: None}]}, spec: {nonResourceAttributes: {path: /, verb: get}}}
  - request: *reviews
    at: 'causes: metadata'
    upstream: ['FieldValueInvalid: Invalid value: {*"managedFields":[{"manager":"unknown",*}: must be empty{{( except for namespace)?}}']
    trireme: ['FieldValueInvalid: Invalid value: {*}: must be empty{{( except for namespace)?}}']
    example: |
      POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews
        {metadata: {name: a}, spec: {nonResourceAttributes: {path: /, verb: get}}}
  - request: POST /api/v1/namespaces/*/serviceaccounts/*/token
    at: body.metadata.managedFields
    upstream: [{<<: *by-the-suite, subresource: token, fieldsV1: {'f:spec': '*'}}]
    trireme: (nothing)
    example: |
      POST /api/v1/namespaces/generated/serviceaccounts/seed/token?dryRun=All
        spec: {expirationSeconds: 600}
  - request: '{{PUT|PATCH}} /apis/resource.k8s.io/v1/resourceslices/*'  # Upstream counts before it drops the fields of disabled features.
    until: '1.34'
    with: '"{{taints|consumesCounters|sharedCounters|perDeviceNodeSelection|allowMultipleAllocations|requestPolicy|bind(sToNode|ing\w*Conditions)}}"'
    at: body.metadata.generation
    upstream: 2
    trireme: 1
    example: |
      PATCH /apis/resource.k8s.io/v1/resourceslices/seed?dryRun=All json-patch
        [{op: add, path: /spec/devices/0, value: {name: gpu-0, attributes: {model: {string: a}, example.com/cores: {int: 4}, shared: {bool: true},
          driver: {version: 1.2.3}}, capacity: {memory: {value: 8Gi}}, taints: [{key: a, effect: NoSchedule}]}}, {op: remove, path: /spec/devices/1}]
  - request: '{{PUT|PATCH}} /apis/resource.k8s.io/v1/resourceslices/*'
    until: '1.34'
    with: '"devices": [{{[^\]]*}}"{{nodeName|nodeSelector|allNodes}}"'
    at: body.metadata.generation
    upstream: 2
    trireme: 1
    example: |
      PATCH /apis/resource.k8s.io/v1/resourceslices/seed?dryRun=All merge
        spec: {devices: [{name: gpu-0, attributes: {model: {string: a}, example.com/cores: {int: 4}, shared: {bool: true},
               driver: {version: 1.2.3}}, capacity: {memory: {value: 8Gi}}, allNodes: true}]}

- why: Trireme's entries in managedFields differ in a detail (docs/limits.md).
  entries:
  - request: GET /apis/apps/v1/namespaces/*/replicasets/a  # Upstream forgets the time of the manager that a scale has taken from.
    at: body.metadata.managedFields[0].time
    upstream: (nothing)
    trireme: <time>
    case: apply-of-scale
  - request: '{{GET|POST|PUT|PATCH}} /**'  # The default of a volume that is dropped.
    until: '1.34'
    at: '*.metadata.managedFields[*].fieldsV1.*[f:volumes].[k:*].[f:image].[f:pullPolicy]'
    upstream: (nothing)
    trireme: {}
    example: |
      PATCH /api/v1/namespaces/generated/podtemplates/seed?dryRun=All merge
        template: {spec: {volumes: [{name: v, image: {reference: a}}]}}
  - request: &flow-schemas '{{GET|PUT|PATCH|DELETE}} /apis/flowcontrol.apiserver.k8s.io/v1/flowschemas**'  # Dangling is written by an update.
    at: body*.metadata.managedFields[*].operation
    upstream: Apply
    trireme: Update
    example: &flow-schema GET /apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/catch-all
  - request: *flow-schemas
    at: body*.metadata.managedFields[*].fieldsV1.[f:status].[f:conditions].[.]
    upstream: (nothing)
    trireme: {}
    example: *flow-schema
  - request: '{{PUT|PATCH}} /apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/*/status'  # That update has also made the list.
    at: body.metadata.managedFields[…]
    upstream: (nothing)
    trireme:
    - {<<: *by-the-suite, manager: api-priority-and-fairness-config-consumer-v1, subresource: status, fieldsV1: {'f:status': {'f:conditions': {}}}}
    example: |
      PATCH /apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/catch-all/status?dryRun=All strategic
        status: {conditions: [{type: Other, status: "True"}, {type: Dangling, $patch: delete}]}

- why: Trireme drops the fields of disabled features before it validates a claim; upstream keeps these two.
  entries:
  - request: &claims '{{GET|POST|PUT|PATCH}} /apis/resource.k8s.io/v1/namespaces/*/{{resourceclaims|resourceclaimtemplates}}**'
    until: '1.34'
    at: body*.spec.devices.requests[*].{{exactly|firstAvailable\[\d+\]}}.tolerations
    upstream: [{operator: '{{Equal|Exists}}', 'key?': (as sent), 'value?': (as sent), 'effect?': (as sent), 'tolerationSeconds?': (as sent)}]
    trireme: (nothing)
    example: |
      POST /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims?dryRun=All
        {metadata: {name: fresh}, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a, tolerations: [{}]}}]}}}
  - request: *claims
    until: '1.34'
    at: 'causes: spec*.devices.requests[*.tolerations[{{\d+}}].{{key|operator|value|effect}}'
    upstream: ['FieldValue*']
    trireme: []
    example: |
      POST /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims?dryRun=All
        spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a, tolerations: [{operator: Odd}]}}]}}
  - request: *claims
    until: '1.34'
    at: body*.spec.devices.constraints[*].distinctAttribute
    upstream: (as sent)
    trireme: (nothing)
    example: |
      POST /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims?dryRun=All
        {metadata: {name: fresh}, spec: {devices: {constraints: [{matchAttribute: a.com/a, distinctAttribute: a}]}}}
  - request: *claims
    until: '1.34'
    at: 'causes: spec*.devices.constraints[*].distinctAttribute'
    upstream: ['FieldValue*']
    trireme: []
    example: &distinct-alone |
      POST /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims?dryRun=All
        {metadata: {name: fresh}, spec: {devices: {constraints: [{distinctAttribute: a}]}}}
  - request: *claims
    until: '1.34'
    with: '"distinctAttribute": "'
    at: 'causes: spec*.devices.constraints[*].matchAttribute'
    upstream: []
    trireme: ['FieldValueRequired: Required value']
    example: *distinct-alone
  - request: *claims
    until: '1.34'
    at: status
    upstream: '422 Invalid: ResourceClaim{{\w*}}.resource.k8s.io "{{[\w-]+}}" is invalid: {{\[?spec\S*\.tolerations\[\d+\]\.\w+}}: *'
    trireme: '{{200|201}} ResourceClaim{{(Template)?}}'
    example: |
      POST /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims?dryRun=All
        {metadata: {name: fresh}, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a, tolerations: [{operator: Odd}]}}]}}}
  - request: *claims
    until: '1.34'
    with: '{{["/](tolerations|distinctAttribute)}}"'
    at: status
    upstream: '422 Invalid: ResourceClaim{{\w*}}.resource.k8s.io "{{[\w-]+}}" is invalid: spec: Invalid value: {…}: field is immutable'
    trireme: '200 ResourceClaim{{(Template)?}}'
    example: |
      PATCH /apis/resource.k8s.io/v1/namespaces/generated/resourceclaims/seed?dryRun=All json-patch
        [{op: add, path: /spec/devices/constraints/0/distinctAttribute, value: a}]

- why: Lists and tables follow the same rules for every kind.
  entries:
  - request: GET /apis/apps/v1/namespaces/*/deployments/d/scale table
    at: body.columnDefinitions[0].format
    upstream: ''
    trireme: name
    case: scale-as-table
  - request: GET /apis/networking.k8s.io/v1/ipaddresses** table  # Upstream's rows have an age without a column.
    at: body.rows[*].cells[…]
    upstream: ['{{(\d+[smh])+}}']
    trireme: (nothing)
    example: GET /apis/networking.k8s.io/v1/ipaddresses table

- why: A status is written with the change; upstream's controllers write it later.
  entries:
  - request: *definitions
    at: body.status.acceptedNames.{{plural|singular|kind|listKind|shortNames|categories}}
    upstream: {one of: ['', (nothing)]}
    trireme: {copy of: body.spec.names}
    example: &definition |
      POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
        metadata: {name: things.fresh.example.com}
        spec: {group: fresh.example.com, scope: Cluster, names: {plural: things, kind: Thing},
               versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}
  - request: *definitions
    at: body.status.conditions
    upstream: null
    trireme:
    - {type: NamesAccepted, status: 'True', lastTransitionTime: <time>, reason: NoConflicts, message: no conflicts found}
    - {type: Established, status: 'True', lastTransitionTime: <time>, reason: InitialNamesAccepted, message: the initial names have been accepted}
    - {type: KubernetesAPIApprovalPolicyConformant, status: 'True', lastTransitionTime: <time>, reason: ApprovedAnnotation, message: approved in *}
    example: *definition
  - request: &api-service PATCH /apis/apiregistration.k8s.io/v1/apiservices/*  # Without a service, the server itself answers.
    with: &without-service '{{"service": null|"remove", "path": "/spec/service"}}'
    at: body.status.conditions[0].status
    upstream: 'False'
    trireme: 'True'
    example: &made-local |
      PATCH /apis/apiregistration.k8s.io/v1/apiservices/v1.seed.example.org?dryRun=All merge
        spec: {service: null, insecureSkipTLSVerify: null}
  - request: *api-service
    with: *without-service
    at: body.status.conditions[0].{{reason|message}}
    upstream: {one of: [ServiceNotFound, service/none in "generated" is not present]}
    trireme: {one of: [Local, Local APIServices are always available]}
    example: *made-local

- why: Trireme has roles and settings for its own parts (docs/security.md) and a built-in metrics-server, and no identity lease.
  entries:
  - request: GET /apis/rbac.authorization.k8s.io/v1/clusterroles
    at: &listed body.{{items|rows|protobuf\.2\[0\]\.2}}[…]
    upstream: (nothing)
    trireme:
    - named: system:aggregated-metrics-reader
    - named: system:trireme-controller-manager
    - named: system:trireme-ingress
    - named: system:trireme-node-network
    example: GET /apis/rbac.authorization.k8s.io/v1/clusterroles
  - request: GET /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
    at: *listed
    upstream: (nothing)
    trireme:
    - named: system:kube-apiserver-kubelet-client
    - named: system:trireme-controller-manager
    - named: system:trireme-ingress
    - named: system:trireme-node-network
    example: GET /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
  - request: GET /api/v1/configmaps  # The names that no node may take.
    at: *listed
    upstream: (nothing)
    trireme: [named: trireme-api-server-names]
    example: GET /api/v1/configmaps
  - request: GET /apis/apiregistration.k8s.io/v1/apiservices
    at: *listed
    upstream: (nothing)
    trireme: [named: v1beta1.metrics.k8s.io]
    example: GET /apis/apiregistration.k8s.io/v1/apiservices
  - request: GET /apis
    at: body.{{groups|items}}[…]
    upstream: (nothing)
    trireme:
    - named: metrics.k8s.io
    - {name: metrics.k8s.io, versions: [&metrics {groupVersion: metrics.k8s.io/v1beta1, version: v1beta1}], preferredVersion: *metrics}
    case: client-discovery
  - request: [kubectl api-resources *, kubectl api-versions *]
    at: output[…]
    upstream: (nothing)
    trireme:
    - metrics.k8s.io/v1beta1
    - nodes  metrics.k8s.io/v1beta1  false  NodeMetrics  get,list
    - pods  metrics.k8s.io/v1beta1  true  PodMetrics  get,list
    case: kubectl-resources
  - request: GET /apis/coordination.k8s.io/v1/leases
    at: *listed
    upstream: [named: 'apiserver-{{\w+}}']
    trireme: (nothing)
    example: GET /apis/coordination.k8s.io/v1/leases

- why: The suite starts upstream on loopback, where it has no endpoints of its own.
  entries:
  - request: [GET /api/v1/endpoints, GET /apis/discovery.k8s.io/v1/endpointslices]
    at: *listed
    upstream: (nothing)
    trireme: [named: kubernetes]
    example: GET /api/v1/endpoints
  - request: GET /api
    at: body.serverAddressByClientCIDRs[0].serverAddress
    upstream: <server>
    trireme: '{{[\d.]+|\[[\da-f:]+\]}}:{{\d+}}'
    case: client-discovery

- why: Both refuse a value of the wrong type, and Trireme names its field where upstream names none or an outer one.
  entries:
  - request: PATCH /** strategic
    at: 'causes: patch'
    upstream: ['FieldValueInvalid: Invalid value: "{…}": {{unrecognized type: \w+|cannot (convert|restore) \w+ (to|from):? [\w.]+|json: cannot unmarshal \w+ into Go value}}']
    trireme: ['FieldValueInvalid: Invalid value: "{…}": json: cannot unmarshal {{\w+}} into Go struct field {{\S+}}']
    example: |
      PATCH /api/v1/namespaces/generated/configmaps/seed?dryRun=All strategic
        {data: a}
  - request: PATCH /apis/apps/v1/namespaces/*/deployments/d strategic
    at: body.details.causes[0].message
    upstream: 'Invalid value: "{…}": unrecognized type: int32'
    trireme: 'Invalid value: "{…}": json: cannot unmarshal string into Go struct field DeploymentSpec.spec.replicas'
    case: patch-with-wrong-types
  - request: kubectl patch configmap a -p *
    at: errors[0]
    upstream: 'The request is invalid: patch: Invalid value: "{…}": cannot convert int64 to string'
    trireme: 'The request is invalid: patch: Invalid value: "{…}": json: cannot unmarshal number into Go struct field ConfigMap.data'
    case: kubectl-edit-and-replace
  - request: '{{POST|PUT}} /apis/apiextensions.k8s.io/v1/customresourcedefinitions**'
    until: '1.34'
    at: body.message
    upstream: '*: json: cannot unmarshal {{\w+}} into Go struct field JSONSchemaProps.{{\S+\.(items|additionalItems|additionalProperties)}}'
    trireme: '*: json: cannot unmarshal {{\w+}} into Go struct field JSONSchemaProps.{{\S+\.(items|additionalItems|additionalProperties)\.\S+}}'
    example: |
      POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
        {spec: {versions: [{schema: {openAPIV3Schema: {items: {properties: {a: b}}}}}]}}

- why: An emulated release has the version, the columns and some causes of the newest.
  entries:
  - request: kubectl version -o json *
    until: '1.34'
    at: output[1]
    upstream: '    "minor": "{{3[234]}}",'
    trireme: '    "minor": "36",'
    case: kubectl-resources
  - request: kubectl version -o json *
    until: '1.34'
    at: errors[…]
    upstream: (nothing)
    trireme: ['{{Warning|WARNING}}: version difference between client (1.3{{[234]}}) and server (1.36) exceeds the supported minor version skew of +/-1']
    case: kubectl-resources
  - request: &accounts GET /api/v1/**serviceaccounts**
    until: '1.34'
    at: body.columnDefinitions[…]
    upstream: [{name: Secrets, type: string, format: '', description: 'Secrets is a list *', priority: 0}]
    trireme: (nothing)
    example: &account-table GET /api/v1/namespaces/generated/serviceaccounts/default table
  - request: *accounts
    until: '1.34'
    at: body.rows[*].cells[…]
    upstream: [0, 1]
    trireme: (nothing)
    example: *account-table

- why: Trireme also compiles the selectors of a request that has both forms.
  entries:
  - request: POST /apis/resource.k8s.io/v1/namespaces/*/resourceclaims
    since: '1.35'
    with: 'firstAvailable: [{}]'
    at: body.details.causes[…]
    upstream: (nothing)
    trireme: [{reason: FieldValueInvalid, field: 'spec.devices.requests[0].exactly.selectors[0].cel.expression', message: '*compilation failed*'}]
    case: rare-rules

- why: Trireme tries the verb `impersonate` before the constrained modes, so that its holder's groups stay as they were.
  entries:
  - request: python3 -c 'import json* <~/audit.log
    since: '1.36'
    at: output.events[*].authenticationMetadata
    upstream: {impersonationConstraint: 'impersonate:user-info'}
    trireme: (nothing)
    case: security/audit-log
