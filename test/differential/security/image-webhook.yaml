apiVersion: v1
kind: Config
current-context: a
clusters: [{name: a, cluster: {server: "$HOOK/images", certificate-authority-data: $HOOK_CA}}]
users: [{name: a, user: {}}]
contexts: [{name: a, context: {cluster: a, user: a}}]
