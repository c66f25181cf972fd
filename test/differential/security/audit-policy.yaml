apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
- {level: Metadata, namespaces: [audit-log], resources: [{resources: [secrets]}], verbs: [create, get]}
- {level: RequestResponse, namespaces: [audit-log], resources: [{resources: [configmaps], resourceNames: [a]}]}
- {level: Metadata, namespaces: [audit-log], resources: [{resources: [pods]}], verbs: [create], users: [admin]}
