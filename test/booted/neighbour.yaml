# Reads its own volumes, and then the folder VOLUME of another pod's.
apiVersion: v1
kind: Pod
metadata: {name: neighbour}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: busybox
    command:
    - busybox
    - sh
    - -c
    - >
      echo own data >/own/file && busybox cat /etc/hosts /var/run/secrets/kubernetes.io/serviceaccount/namespace /own/file;
      busybox cat /other/index.html 2>&1; exec busybox sleep 9999
    volumeMounts: [{name: own, mountPath: /own}, {name: other, mountPath: /other}]
  volumes: [{name: own, emptyDir: {}}, {name: other, hostPath: {path: VOLUME}}]
