# Differences from upstream that are known; the only place where one is excused.

# Texts that say the same in other words: what fits the regular expression `text` is replaced by `is` in the answers of both.
same:
- text: '((?:Invalid|Unsupported) value: )(?:\[\]|\{\})(?=: )'
  is: '\1null'
  why: An empty list or map is shown as an absent one.
- text: 'the provided IP \([^)]*\) is not in the valid range\..*'
  is: 'the provided network does not match the current range'
  why: Upstream has both messages, for dry runs and for real ones.
- text: '(can.t (?:delete|set finalizers on)): .*, <nil>'
  is: '\1'
  why: Upstream appends the authorizer's reason and a missing error.
- text: '(not found\.) (?:not found|preemption: .*Preemption is not helpful for scheduling\.)'
  is: '\1'
  why: Upstream's plugin for devices replaces what preemption has to say by an internal error.
- text: '(initContainers\[)[1-9]\d*(\]\.ports\[\d+\]\.hostPort)'
  is: '\g<1>0\2'
  why: For a repeated host port upstream always names the first init container, Trireme the one that has the port.
- text: 'no new claims to deallocate, '
  is: ''
  why: The scheduler's message names only what has prevented the placement.
- text: 'json: cannot unmarshal number (?:-?\d{10,}|[\d.]+e\+?\d+) into [^\n]* of type int(?:32|64)'
  is: 'number out of range'
  why: Has an entry of its own below.
- text: '((?:Invalid|Unsupported|Duplicate) value: )\[?\{(?:"[A-Z][A-Za-z]+":|.*?,"Spec":).*?[}\]](?=: |$)'
  is: '\1{…}'
  why: Upstream shows its internal structures with the names of their Go fields, Trireme with those of the API.
- text: '(Forbidden: [^\n]*)\n[\s\S]*'
  is: '\1'
  why: Upstream appends a comparison of Go structures, Trireme names the fields that changed.
- text: '(json: cannot unmarshal \w+ into Go (?:value|struct field \S+)) of type \S+'
  is: '\1'
  why: Upstream names Go's types, of which many are another name of string.
- text: '(continue key is not valid): illegal base64 [^\n]*'
  is: '\1'
  why: Upstream says at which part Go's decoder has stopped.
- text: '^invalid resource version: (?=resourceVersion: )'
  is: ''
  why: Upstream says it only where it reads from etcd.
- text: '(?:unrecognized type: \w+|cannot (?:convert|restore) \w+ (?:to|from):? [\w.]+|json: cannot unmarshal [^\n]*)'
  is: 'wrong type'
  why: Upstream has another decoder for strategic patches, which names neither the field nor the type of the patch.
- text: 'error decoding from json: (?=illegal base64)'
  is: ''
  why: The same decoder.
- text: '(Code: 4, Key: )/registry/'
  is: '\1/'
  why: Upstream leaves out the store's folder in dry runs.
- text: 'to \(core\.(\w+)\): unknown conversion'
  is: 'to (v1.\1): unknown conversion'
  why: Another internal name.

# A generated request with an empty list, map or byte string may get the answer that upstream gives to the request without it.
empty:
  why: Go tells empty from absent until the object is stored; Trireme's types never do.
  except: [things]  # a custom resource keeps them

# Meant differences, by their reason. A pattern is a part of "SITUATION PLACE: UPSTREAM / OURS", with * for anything.
# [PATTERN, TEXT...] applies only if the smallest requests with the difference contain one of the texts.
meant:
- why: A fault of the request gets a 4xx status, where upstream fails with a 5xx.
  at:
  - '500 : failed to create typed patch object* / 4'
  - '500 : failed to convert new object* / 4'
  - '500 : list element types are not identical* / 400'
  - '500 : map: *does not contain declared merge key* / 400'
  - '500 : unknown patch type* / 400'
  - '500 : strconv.ParseUint* / 400'
  - 'pods status: 500 : *resource name* / 403'
  - '500 : resourceVersion* / 400'
  - '500 : ephemeral container * / 403 Forbidden'
  - 'services status: 504 Timeout* / 422 Invalid: Service * is invalid'
  - 'no kind is registered for the type v1.Scale in scheme'
  - 'unable to convert structural schema to CEL declarations* / *rules need a schema with a type'
- why: Trireme accepts a harmless request that upstream refuses.
  at:
  - 'status: 500 : unable to find api field in struct RawExtension'
  - ['status: 500 : strconv.ParseUint* / 201', 'apply']
  - 'approval-of-definition.case*dryRun=All*422 Invalid* / 200'  # a placeholder in caBundle, which an injector replaces
  - 'rare-rules.case*PodTemplate "tolerations-annotation"* / 201'  # the annotation has had no effect since 1.8
  - ['only cpu and memory resources* mutable', '"resizePolicy"']
  - ['Required value: must specify at least one Policy', '"remove"']  # an emptied list takes the defaults
  - 'expressionWarnings*invalid JSONPath'
  - ['must be equal to or after `startTime`', '.5Z']  # fractions are not stored, so they are not compared
  - 'cannot be range of a comprehension* / '  # the selector fails when it runs
  - ['status: 410 Expired* / 200', 'resourceVersion=1']  # revisions are kept for more than five minutes
- why: Trireme refuses a wrong request that upstream overlooks.
  at:
  - 'services status: * / *provided port is not in the valid range'  # upstream checks it only without dryRun
  - 'services causes: * / *provided port is not in the valid range'  # upstream checks it only without dryRun
  - ['pods * / *only cpu and memory resources* mutable', '/resize']
  - ['metadata.managedFields must be nil', '"managedFields": [null']
  - 'subresources.status.*: field not declared in schema'
  - ['things status: * / 422*parsing time', 'apply']
  - 'self.s.indexOf('''', 30) value'
- why: Upstream's integers overflow.
  at:
  - 'fractional byte value *10Pi*is invalid'
  - 'fractional byte value *100E*is invalid'
  - 'Invalid value: *10Pi*: must be an integer'
  - 'Invalid value: *100E*: must be an integer'
  - 'patch*: Invalid value: *{…}*: number out of range'
  - 'healthCheckNodePort: ["FieldValueInvalid: Invalid value: 6553*: must be between 1 and 65535, inclusive"] / []'  # a dry run takes the request's highest port plus one
  - 'healthCheckNodePort: ["FieldValueInvalid: Invalid value: -<hash>: must be between 1 and 65535, inclusive"] / []'
  - ['customresourcedefinitions *.default: ', '922337203685477580']
- why: A deletion with a body honours dryRun in its query; upstream deletes the object.
  at:
  - 'deletion-options-in-body-and-query.case:9: GET'
- why: A client whose server was restored from a backup lists again, instead of waiting for ever.
  at:
  - 'resource version 999999999 is newer'
- why: A client cannot set a field that the server computes.
  at:
  - 'body.metadata.selfLink: <link> / (nothing)'
  - ['tokenreviews body.status.user.*: * / (nothing)', '"status"']
  - ['tokenreviews body.status.audiences: * / (nothing)', '"status"']
  - ['tokenreviews body.protobuf.2[0].3[0].2[', '"status"']
  - ['tokenreviews body.protobuf.2[0].3[0].4: * / (nothing)', '"status"']
  - 'body.metadata.resourceVersion: <revision> / (nothing)'  # in a dry run
  - 'body.protobuf.2[0].1[0].6[0]: <revision> / '  # in a dry run
  - ['body.metadata.deletion*: * / (nothing)', 'apply']
  - ['pods body.status.qosClass', '"qosClass"']
- why: An error names the path and the value that are wrong, where upstream names others.
  at:
  - 'unsupported scope applied to resource"] / [*unsupported scope applied to resource'
  - 'Invalid value: null: *dataSourceRef* / *spec.dataSource\": '
  - 'projected: [*: conflicting duplicate paths"] / [*: conflicting duplicate paths'
  - 'volumes*.downwarAPI: ['
  - '.downwardAPI: [] / [*may not specify more than 1 volume type'
  - 'Invalid value: *object*: must be a scalar type if parent* / *must be a scalar type if parent'
  - 'resourceslices *unknown field *].attributes.* / *unknown field *].attributes.'
  - 'resourceslices *unknown field *].capacity.* / *unknown field *].capacity.'
  - 'resourceslices *unknown field *].counters.* / *unknown field *].counters.'
  - 'causes: patch: *unknown field *spec.versions[0].schema* / *unknown field *spec.versions[0].schema'
- why: A refusal gives a reason that upstream omits.
  at:
  - 'causes: patch: [] / [": '
  - 'causes: (nothing) / [{*"field": "patch"'
  - 'rejected our request due to an error in our request / '
  - 'tokenreviews body*: invalid bearer token'
  - 'All content successfully removed* / *Some resources are remaining: pods'
  - 'certificatesigningrequests causes: metadata.*ame: [] / [*may not'
- why: A fault is reported once, at its cause.
  at:
  - '.default*: rule compile error: '
  - 'x-kubernetes-validations[*: [] / ["FieldValueInvalid: Invalid value: *{…}'
  - 'optionalOldSelf: [] / [*may not be set if oldSelf is not used'
  - ['rule: [] / [*compilation failed', '"default"']
  - ['causes: spec.schema.openAPIV3Schema: [*] / []', 'selectableFields']
  - 'Internal error: invalid PodCIDRs'
  - 'spec.resources.claims[*: [* / []'
  - ['resourceclaim* causes: *cel.expression: [* / []', 'PUT', 'PATCH']  # an immutable selector is not compiled again
- why: Parsers and descriptions have their own wording.
  at:
  - 'columnDefinitions*.description:'
  - 'explain-custom-resource.case*APIVersion defines'
  - 'error parsing regexp: * / error parsing regexp: '
  - 'parse error during conversion from string: ParseAddr(*/ IP Address '
  - '''%e''.format('  # e+03, without superscript digits
  - 'body.message: failed to create typed patch object* / failed to create typed patch object'
  - 'Syntax error: * / *Syntax error: '
  - 'malformed-requests.case*body.message: '
  - 'malformed-requests.case*body.details: {} / (nothing)'
  - 'continue key is not valid: invalid character'
  - ['controllerrevisions causes: data: *value: {*}: field is immutable* / *value: {*}: field is immutable', 'PATCH']  # the order and escapes of raw data
- why: A path that is not served gets a Status, as every other error does.
  at:
  - ': 404 page not found'
  - 'client-discovery.case*text/plain; charset=utf-8 / application/json'
  - 'the server could not find the requested resource (get '
- why: Trireme sends a warning that upstream loses.
  at:
  - ['headers.warning: (nothing) / [', '\n']
  - 'replicationcontrollers headers.warning: (nothing) / [*spec.template.'
  - 'replicationcontrollers headers.warning: (nothing) / [*overlapping paths'
- why: An empty list or byte string equals an absent one, and has no field manager.
  at:
  - 'spec.request: *Invalid value: null: PEM block* / *Invalid value: \"\": PEM block'
  - 'reviews body.spec.extra*: null / []'
  - '.case*managedFields*[f:endpoints]: {} / (nothing)'
  - '.case*{"f:drivers": {}}}}] / (nothing)'
  - '.case*{"f:limits": {}}}}] / (nothing)'
  - '.case*{"f:rules": {}}}] / (nothing)'
  - ['body.metadata.managedFields: (nothing) / [', '"managedFields": []', '/managedFields", "value": []']  # only [{}] resets the managers
  - 'body.items: null / []'
  - 'customresourcedefinitions body.status.conditions: [] / null'
  - 'resourceslices body*.devices: null / (nothing)'
  - 'resourceslices body*managedFields*f:devices*/ (nothing)'
  - ['resourceslices body.metadata.managedFields', '"devices": null', '"devices": []']
- why: Trireme records field managers where upstream gives up because of a malformed part.
  at:
  - ['body.metadata.managedFields: (nothing) / [', '"managedFields": [{"fieldsV1": ']
  - 'body.metadata.managedFields: (nothing) / [*"i:'
  - ['body.metadata.managedFields: (nothing) / [', '"status": {"conditions": [']
  - ['things body.metadata.managedFields: (nothing) / [', '"status": ']
- why: What a write does not store has no field manager, and is no new generation.
  at:
  - 'reviews*managedFields'
  - 'managedFields: [*"subresource": "token"}] / (nothing)'
  - ['body.metadata.managedFields: [* / (nothing)', '"managedFields": [{}]', '"managedFields": [null]']
  - ['servicecidrs body.metadata.managedFields', '"status"', '/status']
  - ['body.metadata.managedFields', '"resourceFieldRef"']  # upstream takes a missing divisor for a change
  - 'resourceslices body.metadata.generation: 2 / 1'
  - 'resourceslices body.metadata.generation: 3 / 2'
- why: Trireme's entries in managedFields differ in a detail.
  at:
  - 'device-allocation.case* stored.metadata.managedFields'  # the manager is kube-controller-manager
  - 'apply-of-scale.case*managedFields[0].time: (nothing) /'
  - '[f:image].[f:pullPolicy]: (nothing) / {}'  # a default of a dropped volume
  - 'flowschemas body*managedFields'  # Dangling is written by an update, not by an apply
- why: Applied custom resources and defaults are pruned and checked as any other object is.
  at:
  - ['things *Invalid value: *null*: * in body must be of type * / ', 'apply']
  - ['things body.metadata.generation', '"free": {"', '"inner": {', '"embedded": {']
  - ['things headers.warning: (nothing) / [*unknown field', 'apply']
  - ['things causes: patch: [] / [*spec.embedded.', 'apply']
  - ['customresourcedefinitions *.default: ', '"format"']
- why: Fields without an effect are dropped; upstream keeps them.
  at:
  - ['resourceclaim', 'tolerations', 'distinctAttribute']  # their features are switched off
  - ['services body.spec.internalTrafficPolicy: * / (nothing)', 'ExternalName']
- why: Lists and tables follow the same rules for every kind.
  at:
  - 'metadata.annotations: (nothing) / {"deprecated.daemonset.template.generation'
  - 'object.metadata.annotations.[deprecated.daemonset.template.generation]: (nothing)'
  - ['events body', 'limit=1&resourceVersion=0']  # a list from a cache ignores its limit
  - 'scale-as-table.case*columnDefinitions[0].format:  / name'
  - 'ipaddresses body.rows'  # upstream's rows have an age without a column
- why: A status is written with the change or just after it; upstream's controllers write it later.
  at:
  - 'customresourcedefinitions body.status.acceptedNames'
  - 'customresourcedefinitions body.status.conditions: null / [{"type": "NamesAccepted"'
  - 'apiservices body.status.conditions*: * / Local'
  - 'apiservices body.status.conditions[0].status: False / True'
  - 'flowschemas body.status.conditions*"Dangling"'
  - 'managedFields[…]: (nothing) / [{"manager": "kube-controller-manager"'
  - 'flowschemas status: *does not contain declared merge key'
  - 'flowschemas body.rows*.cells[5]: '
  - 'helm-release.case*PATCH*body.metadata.annotations.[deployment.kubernetes.io/revision]'
- why: After a service without a name, upstream's allocator tries every address for minutes, and other requests time out.
  at:
  - 'services status: 504 Timeout* / 20'
- why: Upstream's order is random.
  at:
  - 'causes: patch: *illegal base64 data at input byte* / *illegal base64 data at input byte'
  - 'causes: patch: *wrong type* / *illegal base64 data at input byte'
  - 'causes: patch: *illegal base64 data at input byte* / *wrong type'
  - 'causes: patch: *quantities must match* / *wrong type'
  - 'causes: patch: *wrong type* / *quantities must match'
  - 'causes: patch: *boolean or JSON schema expected* / *wrong type'
  - 'causes: patch: *wrong type* / *boolean or JSON schema expected'
  - ['statefulsets causes: spec.template.spec.volumes[', 'volumeClaimTemplates']
  - 'body.protobuf*: data[* / data['
  - 'body.protobuf*a valid config key must* / *a valid config key must'
  - ['ipaddresses body.items*', 'GET']
  - ['ipaddresses body.protobuf*', 'GET']
- why: Trireme has roles for its own parts and a built-in metrics-server, and needs no identity lease.
  at:
  - 'clusterrole*: (nothing) / [{*system:trireme-'
  - 'clusterroles body*[…]: (nothing) / [*system:aggregated-metrics-reader'
  - '[…]: (nothing) / [*metrics.k8s.io'
  - 'leases body*: [{*"apiserver-* / (nothing)'
- why: The suite starts upstream on loopback, without endpoints of its own and without a front proxy.
  at:
  - 'endpoints body*: * / [{*"kubernetes'
  - 'endpointslices body*: * / [{*"kubernetes'
  - 'configmaps body*requestheader-'
  - 'configmaps body.rows*.cells[1]: 1 / 6'
  - 'body.serverAddressByClientCIDRs'

# With --emulate 1.32.3. Upstream's own server of 1.34 differs from that release in these ways when it emulates it.
emulated:
  same:
  - {text: '((?:Invalid|Unsupported|Duplicate) value: )(?:[^"\s:]*[{\[(].*?[}\])]|"\[.*?\]"|"?null"?)(?=: |$)', is: '\1{…}', why: Go's notation of values has given way to JSON.}
  - {text: '(Invalid value: )0x0', is: '\g<1>0', why: The same.}
  - {text: '((?:Invalid|Unsupported) value: )"([^"]*)"(?=:)', is: '\1\2', why: The same; a string with a type of its own had no quotes.}
  - {text: '(Required value): (?:schemas are required|(?:service )?(?:name|namespace|kind) is required|must not be empty|must be set)$', is: '\1', why: Shorter messages.}
  - {text: ': (?:name|kind|uid|message|fieldPath) (?=must not )', is: ': ', why: The same.}
  - {text: 'name is not a valid CEL', is: 'must be a valid CEL', why: The same.}
  - {text: 'must be a valid (IPv.) address', is: 'must be an \1 address', why: The same.}
  - {text: ': (?:message|fieldPath) (?=must be )', is: ': ', why: The same.}
  - {text: 'missing from spec.versions; .*', is: 'must appear in spec.versions', why: A longer message.}
  - {text: ', and disabled by default in v1.33\+', is: '', why: The same.}
  - {text: '(<time>) UTC(?=: )', is: '\1', why: Times are shown as JSON.}
  - {text: '0001-01-01 00:00:00 \+0000 UTC', is: '{…}', why: A missing time is null.}
  - {text: '"creationTimestamp": null, ', is: '', why: A missing time is left out of JSON.}
  - {text: 'allocatedResourceStatuses', is: allocatedResourceStatus, why: The path has the field's right name.}
  - {text: "'revisionHistoryLimit', ", is: '', why: A StatefulSet's revisionHistoryLimit may change.}
  meant:
  - why: Values in errors are shown as JSON, from which a missing time is left out.
    at:
    - 'creationTimestamp: null / (nothing)'
    - '[f:creationTimestamp]: {} / (nothing)'
    - 'volumeClaimTemplate].[f:metadata].[.]: {} / (nothing)'
    - 'members-of-stateful-set.case*controller.kubernetes.io/hash'
    - 'event-fields.case*<time>: field is immutable / *fractions'
  - why: Fields of 1.34 are known.
    at:
    - 'body.protobuf*: (nothing) / [0]'
    - 'Tolerance: (nothing) / null'
    - 'unknown field *valueFrom.fileKeyRef'
    - 'pod-level-resources.case*[f:requests].[f:memory]'
    - 'kubectl version -o json'
  - why: Validation, defaults and warnings are those of 1.34.
    at:
    - ['statefulsets *updates to statefulset spec', 'statefulsets']
    - 'endpointslices causes: *must be a valid IP address'
    - 'nodes causes: spec.podCIDRs[1]: ["FieldValueDuplicate'
    - 'persistentvolumeclaims causes: status.allocatedResourceStatus'
    - 'endpointslices causes: endpoints[*].addresses*must be an IPv'
    - 'csinodes causes: *field is immutable'
    - 'headers.warning: *address was accepted, but'
    - 'warnings*.case* headers.warning'
    - 'headers.warning: *overlapping paths'
    - 'rare-rules.case'
    - 'Required value: cannot be empty / Required value'
    - 'rare-fields.case*services/a*422 Invalid* / 200*generateName'
  - why: Columns and descriptions are those of 1.34.
    at:
    - 'resourcequotas body.columnDefinitions'
    - 'kubectl get quota q output'
    - 'resourcequotas body.rows'
    - 'kubectl explain pod.spec.containers.resources'
    - 'rare-columns.case*SuccessCriteriaMet'
  - why: Controllers and default flow schemas are those of 1.34.
    at:
    - 'flow-control.case*endpoint-controller'
    - 'ordered-namespace-deletion.case*kubectl get configmap a'
  - why: A token request names its account's uid.
    at:
    - 'serviceaccounts body.metadata.uid: (nothing) / <uid>'
    - 'client-tokens.case*body.metadata.uid'
  - why: Ephemeral containers have a field manager.
    at:
    - 'managers-of-derived-fields.case*ephemeralcontainers*managedFields'
    - ['pods body.metadata.managedFields', '/ephemeralcontainers']
  - why: Neither server has the resource.
    at:
    - 'device-allocation.case*waited for'
    - 'device-selector-cost.case*text/plain; charset=utf-8 / application/json'
    - 'service-ranges.case*waited for'

# Cases that need a part that is not there yet, with its name. A case that passes leaves this list.
pending:
