# Three brokers on three machines, for Kubernetes 1.28 or newer. docs/deployment.md explains how to scale, restart and secure them.
#
#     kubectl create secret generic lograft --from-literal=admin-password="$(openssl rand -hex 16)" \
#       --from-literal=peer-secret="$(openssl rand -hex 32)" --from-literal=http-token="$(openssl rand -hex 32)"
#     kubectl apply -f lograft.yaml
#     kubectl exec lograft-0 -- lograft cluster status   # prints the cluster's id
#     kubectl create configmap lograft-cluster --from-literal=LOGRAFT_LOGRAFT_CLUSTER_ID=ID
apiVersion: v1
kind: Service
metadata:
  name: lograft-brokers
spec:
  clusterIP: None
  # Brokers have to find each other in order to become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lograft
  ports:
    - { name: kafka, port: 9092 }
    - { name: peers, port: 9093 }
    - { name: http, port: 8081 }
---
# The address of any ready broker, for bootstrapping and for HTTP.
apiVersion: v1
kind: Service
metadata:
  name: lograft
spec:
  # A session of the console is known only to the broker that began it, and lasts up to 12 hours.
  sessionAffinity: ClientIP
  sessionAffinityConfig:
    clientIP: { timeoutSeconds: 43200 }
  selector:
    app.kubernetes.io/name: lograft
  ports:
    - { name: kafka, port: 9092 }
    - { name: http, port: 8081 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lograft
spec:
  # Three replicas tolerate the loss of one, however many brokers there are.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lograft
---
# The context with which `kubectl exec lograft-0 -- lograft ...` signs in as admin.
apiVersion: v1
kind: ConfigMap
metadata:
  name: lograft-contexts
data:
  current: admin
  admin.properties: |
    bootstrap.servers=127.0.0.1:9092
    security.protocol=SASL_PLAINTEXT
    sasl.mechanisms=SCRAM-SHA-512
    sasl.username=admin
    sasl.password=${secret:/etc/lograft:admin-password}
    config.providers=secret
    config.providers.secret.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lograft
spec:
  serviceName: lograft-brokers
  replicas: 3
  # With OrderedReady the first pod would wait forever for the second. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: lograft
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lograft
    spec:
      # A broker transfers its leaderships and flushes within 10 s.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      # These variables would start with LOGRAFT_ or KAFKA_, like settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Pods on one machine would fail together, so a pod stays pending until it has a machine of its own.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: lograft
      containers:
        - name: lograft
          # Replace this with the name under which you have pushed the image of docker/Dockerfile.
          image: registry.example.com/lograft:0.11.0
          # After the first start, this holds LOGRAFT_LOGRAFT_CLUSTER_ID, so that pods with empty volumes never create a new cluster.
          envFrom:
            - configMapRef: { name: lograft-cluster, optional: true }
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: DOMAIN
              value: lograft-brokers.$(NAMESPACE).svc.cluster.local
            - name: LOGRAFT_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            # One broker for each core of the pod; raise cpu and memory with it. The second broker has ports 9094 and
            # 9095, and so on. Clients reach them by the pod's name, so no Service needs to list them.
            - { name: LOGRAFT_LOGRAFT_BROKERS, value: '1' }
            # Further pods join through these three, so the list stays as it is.
            - name: LOGRAFT_CONTROLLER_QUORUM_VOTERS
              value: 0@lograft-0.$(DOMAIN):9093,1@lograft-1.$(DOMAIN):9093,2@lograft-2.$(DOMAIN):9093
            - name: LOGRAFT_LISTENERS
              value: SASL_PLAINTEXT://:9092,CONTROLLER://:9093
            - name: LOGRAFT_ADVERTISED_LISTENERS
              value: SASL_PLAINTEXT://$(POD).$(DOMAIN):9092,CONTROLLER://$(POD).$(DOMAIN):9093
            - { name: LOGRAFT_SASL_ENABLED_MECHANISMS, value: SCRAM-SHA-512 }
            - name: ADMIN_PASSWORD
              valueFrom: { secretKeyRef: { name: lograft, key: admin-password } }
            # This applies only to a cluster that has never had a user.
            - name: LOGRAFT_LOGRAFT_SCRAM_INITIAL_USERS
              value: SCRAM-SHA-512=[name=admin,password=$(ADMIN_PASSWORD)]
            - { name: XDG_CONFIG_HOME, value: /config }
            - { name: LOGRAFT_DEFAULT_REPLICATION_FACTOR, value: '3' }
            - { name: LOGRAFT_MIN_INSYNC_REPLICAS, value: '2' }
            - { name: LOGRAFT_LOGRAFT_PEER_SECRET_FILE, value: /etc/lograft/peer-secret }
            - { name: LOGRAFT_LOGRAFT_HTTP_TOKEN_FILE, value: /etc/lograft/http-token }
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: peers, containerPort: 9093 }
            - { name: http, containerPort: 8081 }
          # It responds while the broker waits for its peers or recovers its logs, so no startup probe is needed.
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            requests: { cpu: '1', memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/lograft, readOnly: true }
            - { name: contexts, mountPath: /config/lograft/contexts, readOnly: true }
      volumes:
        - name: contexts
          configMap: { name: lograft-contexts }
        - name: secrets
          secret: { secretName: lograft }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
