apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
anonymous: {enabled: true, conditions: [{path: /livez}]}
jwt:
- issuer: {url: "$HOOK", audiences: [kubernetes], certificateAuthority: $HOOK_PEM}
  claimValidationRules: [{claim: tenant, requiredValue: a}]
  claimMappings:
    username: {claim: email, prefix: ""}
    groups: {expression: "claims.?roles.orValue('').split(',').filter(role, role != '')"}
    uid: {claim: sub}
    extra: [{key: example.com/tenant, valueExpression: claims.tenant}]
  userValidationRules: [{expression: "user.groups.all(group, !group.startsWith('system:'))", message: reserved}]
