# What known.yaml excuses besides with --emulate 1.32.3. Upstream's own server of 1.34 differs from that release in these ways when it
# emulates it: messages, JSON, warnings and controllers stay those of 1.34.

same:
- {text: '((?:Invalid|Unsupported|Duplicate) value: )(?:[^"\s:]*[{\[(].*?[}\])]|"\[.*?\]"|"?null"?)(?=: |$)', is: '\1{…}',
   why: Go's notation of values has given way to JSON., case: aggregation-selectors}
- {text: '((?:Invalid|Unsupported) value: )"([^"]*)"(?=:)', is: '\1\2', why: A string with a type of its own had no quotes., case: aggregation-selectors}
- text: '(Invalid value: )0x0'
  is: '\g<1>0'
  why: Unsigned numbers were shown in Go's notation.
  example: |
    PUT /apis/seed.example.com/v1/namespaces/generated/things/seed?dryRun=All
      {apiVersion: seed.example.com/v1, kind: Thing, metadata: {name: seed}, spec: {}}
- {text: '(Required value): (?:schemas are required|(?:service )?(?:name|namespace|kind) is required|must not be empty|must be set)$', is: '\1',
   why: Shorter messages., case: wrong-webhook-configurations}
- {text: ': (?:name|kind|uid|message|fieldPath) (?=must not )', is: ': ', why: The same., case: wrong-admission-policies}
- {text: ': (?:message|fieldPath) (?=must be )', is: ': ', why: The same., case: rule-paths-of-definition}
- {text: 'name is not a valid CEL', is: 'must be a valid CEL', why: The same., case: wrong-admission-policies}
- {text: 'must be a valid (IPv.) address', is: 'must be an \1 address', why: The same., case: rare-rules}
- {text: 'missing from spec.versions; .*', is: 'must appear in spec.versions', why: A longer message., case: definition-changes}
- {text: ', and disabled by default in v1.33\+', is: '', why: The same., case: pod-warnings}
- {text: '(<time>) UTC(?=: )', is: '\1', why: Times are shown as JSON., case: deletion-metadata}
- {text: '0001-01-01 00:00:00 \+0000 UTC', is: '{…}', why: A missing time is null., case: event-fields}
- {text: '"creationTimestamp": null, ', is: '', why: A missing time is left out of JSON., case: admission-reviews}
- {text: allocatedResourceStatuses, is: allocatedResourceStatus, why: The path has the field's right name., case: claim-status-resources}
- text: "'revisionHistoryLimit', "
  is: ''
  why: A StatefulSet's revisionHistoryLimit may change.
  example: |
    PATCH /apis/apps/v1/namespaces/generated/statefulsets/seed?dryRun=All merge
      spec: {serviceName: other}

meant:
- why: A missing time is left out of JSON.
  entries:
  - request: &any-request '{{GET|POST|PUT|PATCH|DELETE}} /**'
    at: '*metadata.creationTimestamp'
    upstream: null
    trireme: (nothing)
    example: GET /api/v1/namespaces/generated/podtemplates/seed
  - request: kubectl get {{deployment|daemonset}} * -o yaml*
    at: output.spec.template.metadata.creationTimestamp
    upstream: null
    trireme: (nothing)
    case: [daemon-on-nodes, kubectl-set, kustomize, missing-service-account, rollout-of-deployment]
  - request: *any-request
    at: '*.[f:metadata].[f:creationTimestamp]'
    upstream: {}
    trireme: (nothing)
    example: &claim-template GET /api/v1/namespaces/generated/pods/seed-rich
  - request: *any-request
    at: '*.[f:volumeClaimTemplate].[f:metadata].[.]'
    upstream: {}
    trireme: (nothing)
    example: *claim-template
  - request: kubectl get controllerrevisions -o custom-columns=*  # The hash is that of the template's JSON.
    at: output[{{1|2}}]
    upstream: &revision '{{1  db:1|2  db:2}}  map[app:db controller.kubernetes.io/hash:{{\w+}}]  db'
    trireme: *revision
    case: members-of-stateful-set
  - request: PATCH /apis/events.k8s.io/v1/namespaces/*/events/a
    at: body.details.causes[0].message
    upstream: 'Invalid value: <time>: field is immutable'
    trireme: 'Invalid value: <time with fractions>: field is immutable'
    case: event-fields

- why: Fields of 1.34 are known.
  entries:
  - request: kubectl get horizontalpodautoscalers.v1.autoscaling a *
    at: output.{{ScaleDown|ScaleUp}}.Tolerance
    upstream: (nothing)
    trireme: null
    case: autoscaler-versions
  - request: POST /api/v1/namespaces/*/pods
    at: headers.warning
    upstream: ['299 - "unknown field \"spec.containers[0].env[0].valueFrom.fileKeyRef\""']
    trireme: (nothing)
    case: rare-fields
  - request: POST /api/v1/nodes
    with: 'swap: {capacity: 0}'
    at: status
    upstream: '201 {"kind": "Node", *'
    trireme: '422 Invalid: Node "a"'
    case: rare-rules
  - request: POST /api/v1/namespaces/*/pods
    at: body.metadata.managedFields[0].fieldsV1.[f:spec].[f:resources].[f:requests]{{(\.\[f:memory\])?}}
    upstream: (nothing)
    trireme: {'.?': {}, 'f:hugepages-2Mi?': {}, 'f:memory?': {}}
    case: [pod-level-resources, rare-rules]
  - request: '{{GET|POST}} /** protobuf'  # Numbers that are no pointers are written even when they are 0.
    at: body.protobuf.2[0].*
    upstream: (nothing)
    trireme: [0]
    example: GET /api/v1/namespaces/generated/pods/seed protobuf

- why: Validation and defaults are those of 1.34.
  entries:
  - request: POST /api/v1/namespaces/*/pods
    with: 'os: {}'
    at: body.details.causes[0].message
    upstream: 'Required value: cannot be empty'
    trireme: Required value
    case: rare-fields
  - request: PATCH /api/v1/namespaces/*/services/a merge
    with: 'generateName: a.example.com'
    at: status
    upstream: '422 Invalid: Service "a"'
    trireme: '200 {"kind": "Service", *'
    case: rare-fields
  - request: POST /apis/batch/v1/namespaces/*/cronjobs
    with: 'onPodConditions: [{type: DisruptionTarget}]'  # Its status has a default.
    at: status
    upstream: '422 Invalid: CronJob.batch "a"'
    trireme: '201 {"kind": "CronJob", *'
    case: rare-rules
  - request: POST /apis/discovery.k8s.io/v1/namespaces/*/endpointslices
    at: body.details.causes[…]
    upstream:
    - {reason: FieldValueInvalid, field: 'endpoints[0].addresses[1]', message: 'Invalid value: ::ffff:10.0.0.1: must be an IPv6 address'}
    trireme:
    - {reason: FieldValueInvalid, field: 'endpoints[0].addresses[0]', message: 'Invalid value: 2001:DB8::1: must be in canonical form (*)'}
    - {reason: FieldValueInvalid, field: 'endpoints[0].addresses[1]', message: '*::ffff:10.0.0.1: must not be an IPv4-mapped IPv6 address'}
    case: rare-rules
  - request: PATCH /api/v1/namespaces/*/pods/a/status
    at: body.details.causes[…]
    upstream:
    - {reason: FieldValueInvalid, field: 'status.containerStatuses[0].linux.uid', message: &uid 'Invalid value: -1: must be between 0 and *'}
    - {reason: FieldValueDuplicate, field: 'status.podIPs[1]', message: 'Duplicate value: {…}'}
    trireme: [{reason: FieldValueInvalid, field: 'status.containerStatuses[0].user.linux.uid', message: *uid}]
    case: rare-rules
  - request: POST /apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations
    at: body.details.causes[0].message
    upstream: "Invalid value: Exempt: type must be 'Exempt' if and only if name is 'exempt'"
    trireme: "Invalid value: Exempt: must be 'Exempt' if and only if `name` is 'exempt'"
    case: rare-rules
  - request: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies  # As in known.yaml, without the quotes.
    at: body.details.causes[*].message
    upstream: 'Invalid value: {{1 \+|192\.0\.2\.1}}: compilation failed: ERROR: <input>:1:{{\d+}}: Syntax error: mismatched input *'
    trireme: 'Invalid value: {{1 \+|192\.0\.2\.1}}: compilation failed: ERROR: <input>:1:{{\d+}}: Syntax error: unexpected *'
    case: policy-expressions

- why: Warnings are those of 1.34.
  entries:
  - request: POST /api/v1/namespaces/*/services
    at: headers.warning[…]
    upstream:
    - &invalid-later '299 - "spec.*: IP {{address|prefix}} was accepted, but will be invalid in a future Kubernetes release: *"'
    - &not-canonical '299 - "spec.*: IPv6 {{address|prefix}} * is not in RFC 5952 canonical format (*), which may cause controller apply-loops"'
    trireme:
    - &non-standard '299 - "spec.*: non-standard {{IP address|CIDR value}} * will be considered invalid in a future Kubernetes release: use *"'
    - &canonical '299 - "spec.*: IPv6 {{address|CIDR value}} * should be in RFC 5952 canonical format (*)"'
    - &ambiguous '299 - "spec.*: CIDR value * is ambiguous in this context (should be *?)"'
    case: [address-warnings, warnings-of-other-kinds]
  - request: POST /api/v1/namespaces/*/services
    at: headers.warning[0]
    upstream: {one of: [*invalid-later, *not-canonical]}
    trireme: {one of: [*non-standard, *canonical]}
    case: warnings-of-other-kinds
  - request: POST /**/{{networkpolicies|services|pods|podtemplates|statefulsets}}
    at: headers.warning{{(\[…\])?}}
    upstream: (nothing)
    trireme:
    - *ambiguous
    - *canonical
    - '299 - "spec.{{SessionAffinity|externalIPs}} is ignored for headless services"'
    - '299 - "spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended"'
    - '299 - "template.spec.affinity.nodeAffinity.preferred*.values[0]: a b is invalid, a valid label must be *"'
    case: [address-warnings, pod-warnings, rare-rules, warnings-of-other-kinds, warnings-of-pods]
  - request: POST /api/v1/namespaces/*/pods
    at: headers.warning[…]
    upstream: ['299 - "volume \"m\" (Projected): overlapping paths: \"x\" (Secret \"a\") with \"x\" (Secret \"a\")"']
    trireme: (nothing)
    case: warnings-of-pods

- why: Columns and descriptions are those of 1.34.
  entries:
  - request: kubectl get quota q
    at: output[0]
    upstream: NAME  AGE  REQUEST  LIMIT
    trireme: NAME  REQUEST  LIMIT  AGE
    case: [pod-level-resources, quota]
  - request: kubectl get quota q
    at: output[1]
    upstream: 'q  <age>  requests.cpu: 200m/1  limits.memory: 200Mi/1Gi'
    trireme: 'q  requests.cpu: 200m/1  limits.memory: 200Mi/1Gi  <age>'
    case: pod-level-resources
  - request: kubectl get quota q
    at: output[1]
    upstream: 'q  <age>  configmaps: 1/3, count/deployments.apps: 1/1, pods: 1/1, requests.cpu: 500m/1'
    trireme: 'q  configmaps: 1/3, count/deployments.apps: 1/1, pods: 1/1, requests.cpu: 500m/1  <age>'
    case: quota
  - request: kubectl explain pod.spec.containers.resources
    at: output[…]
    upstream: ['    This is an alpha field and requires enabling the DynamicResourceAllocation', '    feature gate.']
    trireme: ['    This field depends on the DynamicResourceAllocation feature gate.']
    case: kubectl-explain
  - request: kubectl get jobs,ingresses
    at: output[1]
    upstream: job.batch/a  Running  0/1  <age>
    trireme: job.batch/a  SuccessCriteriaMet  0/1  <age>
    case: rare-columns

- why: Controllers and default flow schemas are those of 1.34.
  entries:
  - request: kubectl get flowschemas,prioritylevelconfigurations *
    at: output[…]
    upstream: ['{{(flowschema\.flowcontrol\.apiserver\.k8s\.io/)?(endpoint-controller|workload-leader-election)}} *']
    trireme: (nothing)
    case: flow-control
  - request: &kept-for-pods kubectl get configmap a -o name
    at: exit code
    upstream: 1
    trireme: 0
    case: ordered-namespace-deletion
  - request: *kept-for-pods
    at: errors[…]
    upstream: ['Error from server (NotFound): configmaps "a" not found']
    trireme: (nothing)
    case: ordered-namespace-deletion
  - request: *kept-for-pods
    at: output[…]
    upstream: (nothing)
    trireme: [configmap/a]
    case: ordered-namespace-deletion

- why: A token request names its account's uid.
  entries:
  - request: POST /api/v1/namespaces/*/serviceaccounts/*/token
    at: body.metadata.uid
    upstream: (nothing)
    trireme: <uid>
    example: |
      POST /api/v1/namespaces/generated/serviceaccounts/seed/token?dryRun=All
        spec: {expirationSeconds: 600}

- why: Ephemeral containers have a field manager.
  entries:
  - request: PATCH /api/v1/namespaces/*/pods/a/ephemeralcontainers
    at: body.metadata.managedFields[…]
    upstream: (nothing)
    trireme: [{manager: c, operation: Update, apiVersion: v1, time: <time>, fieldsType: FieldsV1, fieldsV1: '*', subresource: ephemeralcontainers}]
    case: managers-of-derived-fields

- why: Neither server has the resource, and Trireme says so with a Status.
  entries:
  - request: &claims POST /apis/resource.k8s.io/v1/namespaces/*/resourceclaims
    at: body
    upstream: "404 page not found\n"
    trireme: {kind: Status, apiVersion: v1, metadata: {}, status: Failure, reason: NotFound, details: {}, code: 404,
              message: the server could not find the requested resource}
    case: rare-rules
  - request: *claims
    at: headers.content-type[0]
    upstream: text/plain; charset=utf-8
    trireme: application/json
    case: rare-rules
