# For the mode `handover`: each server reads what the other has encrypted.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets, things.seed.example.com]
  providers: [{aesgcm: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]
- resources: [configmaps, "*.apps"]
  providers: [{aescbc: {keys: [{name: b, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}]
- resources: [serviceaccounts, "*.batch"]
  providers: [{secretbox: {keys: [{name: c, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}]
- resources: [pods, "*.policy"]
  providers: [{kms: {apiVersion: v2, name: plugin, endpoint: "unix://$KMS"}}]
