# Restores the last moment that kubernetes-offsite.yaml has sent; see docs/operate/offsite.md.
apiVersion: batch/v1
kind: Job
metadata:
  name: dougong-offsite-restore
spec:
  # Another attempt sends only what is missing.
  backoffLimit: 2
  template:
    metadata:
      labels: {app.kubernetes.io/name: dougong-offsite-restore}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: rclone
          image: rclone/rclone:1.73
          command: [sh, /script/dougong-offsite, fetch, /data/deltas, $(REMOTE)]
          env:
            - name: REMOTE
              valueFrom: {configMapKeyRef: {name: dougong-offsite, key: remote}}
            - {name: RCLONE_CONFIG, value: /rclone/rclone.conf}
          resources:
            requests: {cpu: 100m, memory: 512Mi}
          securityContext: &confined
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: script, mountPath: /script}
            - {name: rclone, mountPath: /rclone}
            - {name: tmp, mountPath: /tmp}
            - {name: deltas, mountPath: /data}
      containers:
        - name: restore
          image: localhost/dougong
          imagePullPolicy: IfNotPresent
          command: [dougong, restore, /data/deltas, --key-file=/key/key]
          args:
            - --connect=dougong-0.$(DOMAIN):7379,dougong-1.$(DOMAIN):7379,dougong-2.$(DOMAIN):7379
            - --pass-file=/secret/password
            #tls - --tls
            #tls - --cacert=/tls/ca.crt
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: dougong-nodes.$(NAMESPACE).svc.cluster.local
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext: *confined
          volumeMounts:
            - {name: secret, mountPath: /secret}
            #tls - {name: tls, mountPath: /tls}
            - {name: key, mountPath: /key}
            - {name: deltas, mountPath: /data}
      volumes:
        - {name: secret, secret: {secretName: dougong, defaultMode: 0440}}
        #tls - {name: tls, secret: {secretName: dougong-ca}}
        - {name: key, secret: {secretName: dougong-backup, defaultMode: 0440}}
        - {name: rclone, secret: {secretName: dougong-offsite, defaultMode: 0440}}
        - {name: script, configMap: {name: dougong-offsite}}
        - {name: tmp, emptyDir: {}}
        - name: deltas
          ephemeral:
            volumeClaimTemplate:
              spec:
                accessModes: [ReadWriteOnce]
                resources:
                  requests: {storage: 150Gi}
