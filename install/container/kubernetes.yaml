# It needs the secret `dougong` with the key `password`; see docs/operate/containers.md.
# After the very first start, run `kubectl exec dougong-0 -- dougong init`.
apiVersion: v1
kind: Service
metadata:
  name: dougong
spec:
  selector: {app.kubernetes.io/name: dougong}
  ports:
    - {name: clients, port: 7379}
    - {name: cluster-clients, port: 7479}
    - {name: http, port: 7879}
    - {name: zookeeper, port: 2181}
---
apiVersion: v1
kind: Service
metadata:
  name: dougong-nodes
spec:
  clusterIP: None
  # Nodes become ready only after they have found each other by these names.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: dougong}
  ports:
    - {name: peers, port: 17379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dougong
spec:
  # A key has three voters, however many nodes there are. With --copies 5 this may be 2.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: dougong}
---
# Without TLS, whoever reaches the port for peers can act as a node.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: dougong
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: dougong}
  ingress:
    - ports: [{port: 7379}, {port: 7479}, {port: 7879}, {port: 2181}]
    - ports: [{port: 17379}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: dougong}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dougong
spec:
  replicas: 3
  serviceName: dougong-nodes
  # No pod is ready without a majority, so they must start together. Updates still go one by one.
  podManagementPolicy: Parallel
  # Cached DNS answers lead clients to a pod's old address for about so long.
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: dougong}
  template:
    metadata:
      labels: {app.kubernetes.io/name: dougong}
    spec:
      terminationGracePeriodSeconds: 120
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: dougong}
      containers:
        - name: dougong
          image: localhost/dougong
          imagePullPolicy: IfNotPresent
          args:
            - server
            # This list stays as it is when the number of replicas changes.
            - --cluster=dougong-0.$(DOMAIN):17379,dougong-1.$(DOMAIN):17379,dougong-2.$(DOMAIN):17379
            - --auto-join
            # Empty volumes found nothing by themselves, as they may stand in for lost ones.
            - --await-init
            - --peer=$(POD).$(DOMAIN):17379
            - --host=$(MACHINE)
            - --listen-peers=0.0.0.0:17379
            - --listen-cluster-clients=0.0.0.0:7479
            # - --listen-zookeeper=0.0.0.0:2181
            - --http=0.0.0.0:7879
            # These are the names of the service. The pod's own need not be listed.
            - --http-hosts=dougong,dougong.$(NAMESPACE),dougong.$(NAMESPACE).svc,dougong.$(NAMESPACE).svc.cluster.local
            - --insecure
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: DOMAIN
              value: dougong-nodes.$(NAMESPACE).svc.cluster.local
            - name: DOUGONG_REQUIREPASS
              valueFrom: {secretKeyRef: {name: dougong, key: password}}
            # These let `dougong` and `redis-cli` log in from within the pod.
            - name: DOUGONG_AUTH
              value: $(DOUGONG_REQUIREPASS)
            - name: REDISCLI_AUTH
              value: $(DOUGONG_REQUIREPASS)
          ports:
            - {name: clients, containerPort: 7379}
            - {name: cluster-clients, containerPort: 7479}
            - {name: http, containerPort: 7879}
            - {name: zookeeper, containerPort: 2181}
            - {name: peers, containerPort: 17379}
          # A pod counts as available only once it has caught up. A copy may take a day.
          startupProbe:
            httpGet: {path: /startupz, port: http}
            periodSeconds: 2
            failureThreshold: 43200
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
