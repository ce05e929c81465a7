# A cluster of five nodes in Kubernetes. They join through a headless service whose name resolves to all pods.
#
#   rumormill keygen --print | kubectl create secret generic rumormill --from-file=key=/dev/stdin
#   openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -keyout tls.key -out tls.crt \
#     -subj /CN=rumormill-api -addext basicConstraints=CA:FALSE \
#     -addext subjectAltName=DNS:rumormill-api,DNS:rumormill-api.default.svc,DNS:rumormill-api.default.svc.cluster.local
#   kubectl create secret tls rumormill-tls --cert tls.crt --key tls.key
#   kubectl apply -f deploy/kubernetes.yaml
#   kubectl port-forward pod/rumormill-0 7700                    # keeps running; continue in another terminal
#   kubectl exec rumormill-0 -- rumormill dashboard --no-open    # prints a single-use link, valid for one minute
#   kubectl exec rumormill-0 -- rumormill members
#
# In another namespace, replace `default` in the certificate's names. The pods reload a renewed certificate.
#
# Clients connect to https://rumormill-api:7700, which forwards only to ready pods, and verify it with tls.crt. They need
# the cluster key or a token, which the pods do not accept over plain HTTP.
#
# The network policy admits only pods with the label rumormill-client=true. If such a pod is in another namespace, that
# namespace needs the label too. This also applies to Prometheus.

apiVersion: v1
kind: Service
metadata:
  name: rumormill
  labels: { app: rumormill }
spec:
  clusterIP: None
  # A node must be able to find its peers before it is ready.
  publishNotReadyAddresses: true
  selector: { app: rumormill }
  ports:
    - { name: gossip, port: 7700, targetPort: gossip }
---
# The service for clients. It omits pods that are still syncing or are shutting down.
apiVersion: v1
kind: Service
metadata:
  name: rumormill-api
  labels: { app: rumormill }
spec:
  selector: { app: rumormill }
  ports:
    - { name: api, port: 7700, targetPort: gossip }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rumormill
  labels: { app: rumormill }
spec:
  serviceName: rumormill
  replicas: 5
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: rumormill }
  template:
    metadata:
      labels: { app: rumormill }
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        # Allows the node to read the secrets and to write to its volume.
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: node
          image: rumormill
          imagePullPolicy: IfNotPresent
          env:
            - name: RUMORMILL_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: RUMORMILL_CLUSTER
              value: rumormill
            # Accepts both IPv4 and IPv6.
            - name: RUMORMILL_LISTEN
              value: "[::]:7700"
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # The headless service gives each pod its own DNS name. The namespace distinguishes the pods of two installations.
            - name: RUMORMILL_ADVERTISE
              value: http://$(RUMORMILL_NAME).rumormill.$(POD_NAMESPACE).svc:7700
            - name: RUMORMILL_JOIN
              value: http://rumormill.$(POD_NAMESPACE).svc:7700
            # A new pod stays unready while it cannot reach the pods that have the data, which stops a rolling update.
            # Remove this variable if you run a single replica.
            - name: RUMORMILL_REQUIRE_SEED
              value: "true"
            - name: RUMORMILL_TLS_CERT
              value: /etc/rumormill-tls/tls.crt
            - name: RUMORMILL_TLS_KEY
              value: /etc/rumormill-tls/tls.key
            - name: RUMORMILL_KEY_FILE
              value: /etc/rumormill/key
            # A terminating pod keeps serving for six seconds, until clients have stopped sending it requests.
            - name: RUMORMILL_DRAIN_MS
              value: "6000"
            - name: RUMORMILL_LOG_FORMAT
              value: json
          ports:
            - { name: gossip, containerPort: 7700 }
          readinessProbe:
            httpGet: { path: "/readyz?complete", port: gossip }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: gossip }
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - { name: key, mountPath: /etc/rumormill, readOnly: true }
            - { name: tls, mountPath: /etc/rumormill-tls, readOnly: true }
            # The image keeps its data here.
            - { name: data, mountPath: /var/lib/rumormill }
          resources:
            # The node derives store_memory_max from the memory limit: 48 MiB. Every pod
            # stores all data, so all pods fill up together. The request equals the limit to protect them from eviction.
            requests: { cpu: 20m, memory: 128Mi }
            limits: { memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
      volumes:
        - name: key
          secret: { secretName: rumormill, defaultMode: 0440 }
        - name: tls
          secret: { secretName: rumormill-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
---
# Keeps the service available while Kubernetes nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rumormill
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: rumormill }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rumormill
spec:
  podSelector:
    matchLabels: { app: rumormill }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: rumormill }
        - podSelector:
            matchLabels: { rumormill-client: "true" }
        - namespaceSelector:
            matchLabels: { rumormill-client: "true" }
          podSelector:
            matchLabels: { rumormill-client: "true" }
      ports:
        - { port: gossip }
