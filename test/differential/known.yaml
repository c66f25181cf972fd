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

# Meant: `at` is one or several parts of "SITUATION PLACE: UPSTREAM / OURS" with * for anything. `with`: a text, or one of several, that the smallest requests with the difference have, too.
meant:
- at:
  - 'fractional byte value *10Pi*is invalid'
  - 'fractional byte value *100E*is invalid'
  - 'Invalid value: *10Pi*: must be an integer'
  - 'Invalid value: *100E*: must be an integer'
  why: Upstream takes amounts of 8 Pi and more for fractions, because their thousandths exceed an int64.
- at: 'patch*: Invalid value: *{…}*: number out of range'
  why: Upstream's decoder of strategic patches cuts off what does not fit into an int32.
- at: 'unsupported scope applied to resource"] / [*unsupported scope applied to resource'
  why: Each scope that does not fit is named, where upstream prints the whole selector.
- at: 'Invalid value: null: *dataSourceRef* / *spec.dataSource\": '
  why: The path of the data source is shown, where upstream shows an empty structure.
- at: 'spec.request: *Invalid value: null: PEM block* / *Invalid value: \"\": PEM block'
  why: An absent byte string is shown as an empty one.
- at: 'controllerrevisions causes: data: *value: {*}: field is immutable* / *value: {*}: field is immutable'
  with: PATCH
  why: Upstream repeats raw data with the order and escapes that a patch was written with.
- at: 'projected: [*: conflicting duplicate paths"] / [*: conflicting duplicate paths'
  why: The path is shown, where upstream shows the name of the secret or config map.
- at: 'body.metadata.selfLink: <link> / (nothing)'
  why: No API server has set selfLink since 1.20; a client's text there is dropped.
- at:
  - 'metadata.annotations: (nothing) / {"deprecated.daemonset.template.generation'
  - 'object.metadata.annotations.[deprecated.daemonset.template.generation]: (nothing)'
  why: The metadata of a daemon set are the same in tables as in the object.
- at:
  - 'volumes*.downwarAPI: ['
  - '.downwardAPI: [] / [*may not specify more than 1 volume type'
  why: Upstream's path has a typing error.
- at: 'columnDefinitions*.description:'
  why: Columns are described in words of our own.
- at:
  - 'status: 500 : * / 4'
  - '500 : resourceVersion'
  why: A wrong parameter or patch is not an error of the server.
- at: 'causes: patch: [] / [": '
  why: A JSON patch that does not apply says why in the details, too.
- at: 'deletion-options-in-body-and-query.case:9: GET'
  why: Upstream ignores the query of a deletion that has a body, and deletes for good where a dry run was asked for.
- at: 'device-allocation.case* stored.metadata.managedFields'
  why: Upstream's controller applies a pod's claim statuses under a name of its own, Trireme's writes them as kube-controller-manager.
- at: 'customresourcedefinitions body.status'
  why: A definition is served when its creation is answered; upstream begins then.
- at: 'healthCheckNodePort: ["FieldValueInvalid: Invalid value: 6553*: must be between 1 and 65535, inclusive"] / []'
  why: In a dry run upstream takes the port after the highest one of the request, even if there is none.
- at: 'healthCheckNodePort: ["FieldValueInvalid: Invalid value: -<hash>: must be between 1 and 65535, inclusive"] / []'
  why: The same, after the highest int32.
- at: 'reviews body.spec.extra*: null / []'
  why: A list that is null is an empty one.
- at:
  - 'causes: patch: *illegal base64 data at input byte* / *illegal base64 data at input byte'
  - 'causes: patch: *wrong type* / *illegal base64 data at input byte'
  - 'causes: patch: *illegal base64 data at input byte* / *wrong type'
  - 'causes: patch: *quantities must match* / *wrong type'
  - 'causes: patch: *wrong type* / *quantities must match'
  - 'causes: patch: *boolean or JSON schema expected* / *wrong type'
  - 'causes: patch: *wrong type* / *boolean or JSON schema expected'
  why: Of several members of a map upstream decodes any first.
- at: 'unable to convert structural schema to CEL declarations* / *rules need a schema with a type'
  why: Rules on a schema without a type are refused with their reason, not as an internal error.
- at:
  - '.default*: rule compile error: '
  - 'x-kubernetes-validations[*: [] / ["FieldValueInvalid: Invalid value: *{…}'
  why: A rule that does not compile is reported at the rule, not at a default that it applies to.
- at: 'body.metadata.managedFields: (nothing) / ['
  with: '"managedFields": [{"fieldsV1": '
  why: Upstream gives up noting managers where a template has managed fields that are no object.
- at: 'approval-of-definition.case*dryRun=All*422 Invalid* / 200'
  why: A definition's caBundle may hold a placeholder that an injector replaces; upstream allows that only at creation.
- at: '500 : ephemeral container * / 403 Forbidden'
  why: A secret that an ephemeral container may not use is forbidden, not an error of the server.
- at: 'headers.warning: (nothing) / ['
  with: '\n'
  why: A line break in a warning becomes a blank, where upstream drops the warning.
- at: 'expressionWarnings*invalid JSONPath'
  why: The type checker's warnings are stored as they are written.
- at:
  - 'apiservices body.status.conditions*: * / Local'
  - 'apiservices body.status.conditions[0].status: False / True'
  why: The condition of an APIService is set with the change, upstream's a little later.
- at: 'provided port is not in the valid range'
  why: A dry run refuses the port that the same request without dry run is refused for.
- at:
  - 'endpoints body*: * / [{*"kubernetes'
  - 'endpointslices body*: * / [{*"kubernetes'
  why: Upstream's API server is started without endpoints of its own, because it refuses loopback addresses there.
- at:
  - 'replicationcontrollers headers.warning: (nothing) / [*spec.template.'
  - 'replicationcontrollers headers.warning: (nothing) / [*overlapping paths'
  why: Upstream warns of the template before the update.
- at: 'must be equal to or after `startTime`'
  with: .5Z
  why: Fractions of a second, which are not stored, are not compared.
- at: 'pods * / *only cpu and memory resources* mutable'
  with: /resize
  why: Upstream overlooks another resource that a resize adds to a container without any.
- at: 'rare-rules.case*initContainers[*].ports[1].hostPort'
  why: The init container with a duplicate port is named by its own index, where upstream always names the first.
- at: 'rare-rules.case*PodTemplate "tolerations-annotation"* / 201'
  why: Annotations that stood for tolerations, taints and init containers until 1.8 have no effect, so they are plain text.
- at: 'body.metadata.managedFields: (nothing) / ['
  with: '"status": {"conditions": ['
  why: Upstream records no manager when a condition lacks its key, also in a status that it drops.
- at: 'things body.metadata.managedFields: (nothing) / ['
  with: '"status": '
  why: The same when the dropped status of a custom resource does not fit the schema.
- at:
  - '.case*managedFields*[f:endpoints]: {} / (nothing)'
  - '.case*{"f:drivers": {}}}}] / (nothing)'
  - '.case*{"f:limits": {}}}}] / (nothing)'
  - '.case*{"f:rules": {}}}] / (nothing)'
  why: An empty list counts as absent, so it has no field manager.
- at: 'flowschemas body.status.conditions*"Dangling"'
  why: Both servers set this condition shortly after the write, and either may be first.
- at: 'reviews*managedFields'
  why: A review is only answered, so nobody manages its fields.
- at: 'managedFields: [*"subresource": "token"}] / (nothing)'
  why: The same of a token.
- at: 'Required value: must specify at least one Policy'
  with: '"remove"'
  why: A list of policies that a patch has emptied takes the defaults, as a missing one does.
- at: 'body.metadata.managedFields: [* / (nothing)'
  with: ['"managedFields": [{}]', '"managedFields": [null]']
  why: An object that is created with the request to forget its managers has none.
- at: 'body.metadata.managedFields: (nothing) / ['
  with: ['"managedFields": []', '/managedFields", "value": []']
  why: An empty list is none; [{}] asks to forget the managers.
- at: 'managedFields[…]: (nothing) / [{"manager": "kube-controller-manager"'
  why: A controller of Trireme's has written the status before the object was read.
- at: 'body.metadata.managedFields: (nothing) / [*"i:'
  why: Upstream gives up noting managers where a list has elements without their key.
- at: 'leases body*: [{*"apiserver-* / (nothing)'
  why: A single API server needs no lease that names it.
- at: 'tokenreviews body*: invalid bearer token'
  why: A review says why a token is refused.
- at:
  - 'tokenreviews body.status.user.*: * / (nothing)'
  - 'tokenreviews body.status.audiences: * / (nothing)'
  - 'tokenreviews body.protobuf.2[0].3[0].2['
  - 'tokenreviews body.protobuf.2[0].3[0].4: * / (nothing)'
  with: '"status"'
  why: Upstream repeats the user and audiences that a request's status names when it refuses the token.
- at:
  - 'body.metadata.resourceVersion: <revision> / (nothing)'
  - 'body.protobuf.2[0].1[0].6[0]: <revision> / '
  why: A dry run does not send a resourceVersion back that is none.
- at: 'body.items: null / []'
  why: An empty list is a list.
- at: 'status: 500 : unable to find api field in struct RawExtension'
  why: A strategic patch merges into a raw member as a merge patch does.
- at: 'certificatesigningrequests causes: metadata.*ame: [] / [*may not'
  why: A name that is no path segment is reported with the other faults; upstream waits until they are mended.
- at: 'causes: spec.schema.openAPIV3Schema: [*] / []'
  with: selectableFields
  why: What is wrong with a schema is reported once, not again for its selectable fields.
- at: 'events body'
  with: 'limit=1&resourceVersion=0'
  why: A list from a cache ignores its limit; upstream has no cache of events.
- at: 'customresourcedefinitions *.default: '
  with: '922337203685477580'
  why: Upstream's conversion of a bound or factor near 2^63 overflows.
- at: 'customresourcedefinitions *.default: '
  with: '"format"'
  why: A default is checked as an object is; upstream heeds formats there that it ignores in objects.
- at: 'Invalid value: *object*: must be a scalar type if parent* / *must be a scalar type if parent'
  why: The key's own type is shown, where upstream shows that of the item.
- at: 'Internal error: invalid PodCIDRs'
  why: What is wrong with the ranges is reported once.
- at: 'error parsing regexp: * / error parsing regexp: '
  why: RE2 words its errors differently from Go's library.
- at: 'parse error during conversion from string: ParseAddr(*/ IP Address '
  why: The reason is not repeated in Go's words.
- at: "self.s.indexOf('', 30) value"
  why: An offset beyond the end is an error, also for an empty text.
- at: "'%e'.format("
  why: An exponent is written as e+03, not with superscript digits.
- at: 'apply-of-scale.case*managedFields[0].time: (nothing) /'
  why: The manager of an applied scale always has a time.
- at: 'services status: 504 Timeout* / 422 Invalid: Service * is invalid'
  why: Upstream does not answer the creation of a service whose name is missing or invalid.
- at: 'body.message: failed to create typed patch object* / failed to create typed patch object'
  why: One fault of an applied object is reported, in other words.
- at: 'services body.spec.internalTrafficPolicy: * / (nothing)'
  with: ExternalName
  why: An ExternalName service has no traffic policy, also after a write of its status.
- at: 'Syntax error: * / *Syntax error: '
  why: CEL's syntax errors name the first unexpected character, not the tokens that a grammar expects.
- at: 'clusterrole*: (nothing) / [{*system:trireme-'
  why: The parts of this program have roles of their own.
- at: 'system:aggregated-metrics-reader'
  why: metrics-server is built in.
- at: 'requestheader-'
  why: Upstream's API server is started without a front proxy.
- at: 'metrics.k8s.io'
  why: metrics-server is built in.
- at:
  - ': 404 page not found'
  - 'text/plain; charset=utf-8 / application/json'
  why: A path that is not served is answered as every other error.
- at: 'body.serverAddressByClientCIDRs'
  why: The address by which others reach the server.
- at: 'resource version 999999999 is newer'
  why: A client whose server was restored from a backup lists again, instead of waiting for ever.
- at: 'malformed-requests.case*body.'
  why: What is wrong with a document is described in the parser's own words.
- at: 'no kind is registered for the type v1.Scale in scheme'
  why: What is wrong with the scale of a custom resource is reported; upstream fails over its own types.
- at:
  - 'resourceslices *unknown field *].attributes.* / *unknown field *].attributes.'
  - 'resourceslices *unknown field *].capacity.* / *unknown field *].capacity.'
  - 'resourceslices *unknown field *].counters.* / *unknown field *].counters.'
  why: The path of an unknown field has the key of its map.
- at: 'things *Invalid value: *null*: * in body must be of type * / '
  with: apply
  why: An apply's result is pruned as any other object; upstream refuses its nulls, also those of maps that it has emptied.
- at: 'things body.metadata.generation'
  with: ['"free": {"', '"inner": {', '"embedded": {']
  why: The same; a member that is pruned is no change.
- at: 'things headers.warning: (nothing) / [*unknown field'
  with: apply
  why: The same; a member that is pruned gets a warning.
- at: 'things causes: patch: [] / [*spec.embedded.'
  with: apply
  why: The same; what is wrong with the kind or metadata of an embedded object is a fault of the patch.
- at: 'flowschemas body.status.conditions: (nothing) / [{"type": "Dangling"'
  why: The condition is written sooner.
- at: 'flowschemas status: *does not contain declared merge key'
  why: The same; a patch is merged only with a list that is there.
- at: 'flowschemas body*managedFields'
  why: The condition Dangling is written by an update, and sooner than upstream applies it.
- at: 'resourceclaim* causes: *cel.expression: [* / []'
  with: [PUT, PATCH]
  why: The selectors of a specification that cannot be changed are not compiled again.
- at: 'cannot be range of a comprehension* / '
  why: A selector that iterates over an attribute fails when it runs.
- at: '[f:image].[f:pullPolicy]: (nothing) / {}'
  why: An image volume gets its default before it is dropped; both servers keep the manager of the dropped volume.
- at:
  - 'default: *rule compile error: compilation failed'
  - 'optionalOldSelf: [] / [*may not be set if oldSelf is not used'
  why: A rule that does not compile is reported at the rule, not at the default that it would check.
- at: 'rule: [] / [*compilation failed'
  with: '"default"'
  why: The same.
- at:
  - 'flowschemas body.rows*.cells[5]: '
  - 'flowschemas body.status.conditions: [{"type": "Dangling"* / (nothing)'
  why: Both servers write the condition Dangling just after the creation; a read may come between.
- at: 'status: 410 Expired* / 200'
  with: resourceVersion=1
  why: Old revisions are kept longer than upstream's five minutes.
- at: 'statefulsets causes: spec.template.spec.volumes['
  with: volumeClaimTemplates
  why: Upstream numbers the volumes of claim templates in any order.
- at: 'helm-release.case*PATCH*body.metadata.annotations.[deployment.kubernetes.io/revision]'
  why: The answer to a patch may come before the controller has counted the patch before it.
- at: 'causes: patch: *unknown field *spec.versions[0].schema* / *unknown field *spec.versions[0].schema'
  why: The path of an unknown field in a schema has all its steps; upstream's lacks the names of properties.
- at:
  - 'body.protobuf*: data[* / data['
  - 'body.protobuf*a valid config key must* / *a valid config key must'
  why: Upstream looks at the keys of a map in any order.
- at: 'configmaps body.rows*.cells[1]: 1 / 6'
  why: Upstream's API server is started without a front proxy, whose settings are in extension-apiserver-authentication.
- at: 'continue key is not valid: invalid character'
  why: What is wrong with a token of a list is described in few words.
- at: 'explain-custom-resource.case*APIVersion defines'
  why: Members that all kinds have are described in words of our own.
- at: 'causes: (nothing) / [{*"field": "patch"'
  why: A JSON patch that does not apply says why in the details, too.
- at: 'rejected our request due to an error in our request / '
  why: The same, as kubectl prints it.
- at: 'the server could not find the requested resource (get '
  why: A path that is not served is answered as every other error, which kubectl prints without the resource.
- at: 'scale-as-table.case*columnDefinitions[0].format:  / name'
  why: The first column is a name in every table.
- at: 'All content successfully removed* / *Some resources are remaining: pods'
  why: While a namespace waits for its pods, its conditions name them.
- at: 'resourceclaim'
  with: [tolerations, distinctAttribute]
  why: Device taints and consumable capacity are switched off, so their fields are dropped; upstream keeps them in claims, without an effect.
- at: 'resourceslices body*.devices: null / (nothing)'
  why: A slice without devices has no such member, as from Kubernetes 1.35 on.
- at: 'resourceslices body*managedFields*f:devices*/ (nothing)'
  why: The same; what is not there has no field manager.
- at: 'resourceslices body.metadata.managedFields'
  with: ['"devices": null', '"devices": []']
  why: The same.
- at: ['resourceslices body.metadata.generation: 2 / 1', 'resourceslices body.metadata.generation: 3 / 2']
  why: Upstream counts a change of a field that it then drops.
- at: 'servicecidrs body.metadata.managedFields'
  with: ['"status"', /status]
  why: A write becomes no field manager of the status or spec that it cannot change; upstream's list of those names a wrong API group.
- at: 'body.metadata.deletion*: * / (nothing)'
  with: apply
  why: An apply does not create an object that is being deleted, as no other creation does.
- at: 'status: 500 : strconv.ParseUint* / 201'
  with: apply
  why: An apply that creates ignores the resourceVersion, also one that is no number.
- at: 'metadata.managedFields must be nil'
  with: '"managedFields": [null'
  why: Upstream takes a list that it cannot decode for none.
- at: 'subresources.status.*: field not declared in schema'
  why: An apply refuses an unknown member also in a structure without fields.
- at: 'things status: * / 422*parsing time'
  with: apply
  why: A wrong time in the metadata is refused, also where it would be ignored.
- at: 'only cpu and memory resources* mutable'
  with: '"resizePolicy"'
  why: A resize may change a container's resizePolicy; upstream takes it from the request, and then refuses it.
- at: 'body.metadata.managedFields'
  with: '"resourceFieldRef"'
  why: Upstream takes a missing divisor for a change of the stored 0, and notes a manager for it.
- at: 'spec.resources.claims[*: [* / []'
  why: Claims of a pod as a whole are forbidden; that is said once.
- at: 'pods body.status.qosClass'
  with: '"qosClass"'
  why: A new pod's class follows from its resources; upstream takes the one in the request's status.
- at: 'ipaddresses body.items*'
  with: GET
  why: Addresses are drawn at random, and the list is in their order.
- at: 'ipaddresses body.rows*'
  why: The same; and upstream's rows have an age, for which its table has no column.
- at: 'ipaddresses body.protobuf*'
  with: GET
  why: The same.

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
  - {at: 'creationTimestamp: null / (nothing)', why: A missing time is left out of JSON.}
  - {at: '[f:creationTimestamp]: {} / (nothing)', why: The same in managed fields.}
  - {at: 'body.protobuf*: (nothing) / [0]', why: Numbers of newer fields are encoded also when they are zero.}
  - {at: 'statefulsets *updates to statefulset spec', with: statefulsets, why: A StatefulSet's revisionHistoryLimit may change.}
  - {at: 'endpointslices causes: *must be a valid IP address', why: An address that is none is reported once.}
  - {at: 'nodes causes: spec.podCIDRs[1]: ["FieldValueDuplicate', why: So is a range that is there twice.}
  - {at: 'persistentvolumeclaims causes: status.allocatedResourceStatus', why: The path has the field's right name.}
  - {at: 'csinodes causes: *field is immutable', why: The error has the field's path.}
  - {at: 'resourcequotas body.columnDefinitions', why: The age is a quota's last column.}
  - {at: 'resourcequotas body.rows', why: The same.}
  - {at: 'serviceaccounts body.metadata.uid: (nothing) / <uid>', why: A token request names its account's uid.}
  - {at: 'headers.warning: *address was accepted, but', why: Warnings about addresses have other words.}
  - {at: 'headers.warning: *overlapping paths', why: Equal sources of a projected volume get no warning.}
  - {at: 'warnings*.case* headers.warning', why: Warnings are those of 1.34.}
  - {at: 'endpointslices causes: endpoints[*].addresses*must be an IPv', why: The path names the list of addresses.}
  - {at: 'volumeClaimTemplate].[f:metadata].[.]: {} / (nothing)', why: Metadata without a time is empty.}
  - {at: 'members-of-stateful-set.case*controller.kubernetes.io/hash', why: The hash is that of JSON without missing times.}
  - {at: 'Tolerance: (nothing) / null', why: The annotation has the fields of 1.34.}
  - {at: 'client-tokens.case*body.metadata.uid', why: A token request names its account's uid.}
  - {at: 'kubectl get quota q output', why: The age is a quota's last column.}
  - {at: 'kubectl explain pod.spec.containers.resources', why: Descriptions are those of 1.34.}
  - {at: 'rare-rules.case', why: Rare rules and defaults are those of 1.34.}
  - {at: 'rare-columns.case*SuccessCriteriaMet', why: Columns are those of 1.34.}
  - {at: 'kubectl version -o json', why: The emulated version is in emulationMinor.}
  - {at: 'flow-control.case*endpoint-controller', why: The default flow schemas are those of 1.34.}
  - {at: 'ordered-namespace-deletion.case*kubectl get configmap a', why: Controllers are those of 1.34.}
  - {at: 'pod-level-resources.case*[f:requests].[f:memory]', why: A default is recorded before its switched-off field is dropped.}
  - {at: 'device-allocation.case*waited for', why: Neither server has the resource.}
  - {at: 'event-fields.case*<time>: field is immutable / *fractions', why: Times are shown as JSON.}
  - {at: 'unknown field *valueFrom.fileKeyRef', why: A field of 1.34 is dropped without a warning.}
  - {at: 'Required value: cannot be empty / Required value', why: A shorter message.}
  - {at: 'rare-fields.case*services/a*422 Invalid* / 200*generateName', why: An update does not check generateName again.}
  - {at: 'service-ranges.case*waited for', why: The same.}
  - {at: 'managers-of-derived-fields.case*ephemeralcontainers*managedFields', why: Ephemeral containers have a field manager.}
  - {at: 'pods body.metadata.managedFields', with: /ephemeralcontainers, why: The same.}

# Cases that need a part that is not there yet, with its name. A case that passes leaves this list.
pending:
