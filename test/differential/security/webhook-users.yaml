apiVersion: v1
kind: Config
users: [{name: "*", user: {token: for-all}}, {name: "127.0.0.1:$HOOK_PORT", user: {token: for-this-host}}]
