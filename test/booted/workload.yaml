# The pods that must outlast each scenario. `keeper` has no controller, so nothing would replace it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: keeper}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: keeper}
spec:
  volumes:
  - {name: data, persistentVolumeClaim: {claimName: keeper}}
  containers:
  - name: keeper
    image: busybox
    ports: [{containerPort: 80, hostPort: 8000}]
    resources: {limits: {memory: 64Mi}}
    volumeMounts: [{name: data, mountPath: /data}]
    lifecycle:
      preStop: {exec: {command: [sh, -c, echo preStop >>/data/events]}}
    command:
    - sh
    - -c
    - |
      echo start >>/data/events
      trap 'echo SIGTERM >>/data/events; exit' TERM
      mkdir -p /www/cgi-bin
      cd /www/cgi-bin
      page() { printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n"\n%s\n' "$2" >$1; chmod +x $1; }
      page events 'cat /data/events'
      page notes 'cat /data/notes'
      page note 'echo $QUERY_STRING | dd of=/data/notes oflag=append conv=notrunc,fsync 2>/dev/null && echo noted'
      page limits 'cat /proc/self/attr/current /sys/fs/cgroup/memory.max'
      page fetch 'wget -qO- http://$QUERY_STRING.default.svc.cluster.local./ 2>&1'
      httpd -f -h /www &
      echo serving
      wait
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: busybox
        command: [sh, -c, 'trap exit TERM; echo hello >/tmp/index.html; httpd -f -h /tmp & wait']
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  clusterIP: 10.96.0.80
  selector: {app: web}
  ports: [{port: 80, nodePort: 30080}]
