# Three brokers, for Kubernetes 1.28 or later. Clients in the cluster use millrace.NAMESPACE.svc:9092.
# The secret millrace-peer is made beforehand (README.md), so that none is kept in a file.
apiVersion: v1
kind: Service
metadata:
  name: millrace
spec:
  clusterIP: None
  publishNotReadyAddresses: true # brokers have to find each other to become ready
  selector: {app: millrace}
  ports:
    - {name: kafka, port: 9092}
    - {name: peer, port: 9095}
    - {name: admin, port: 9644}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: millrace
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: millrace}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace
spec:
  serviceName: millrace
  replicas: 3
  podManagementPolicy: Parallel # none becomes ready alone
  selector:
    matchLabels: {app: millrace}
  template:
    metadata:
      labels: {app: millrace}
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: millrace}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: millrace
          image: millrace # name it as it was pushed
          imagePullPolicy: Never # and then take this line out
          env:
            - name: INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: DOMAIN, value: "millrace.$(NAMESPACE).svc"}
          args:
            - serve
            - --node-id=$(INDEX)
            - --peers=0@millrace-0.$(DOMAIN):9095,1@millrace-1.$(DOMAIN):9095,2@millrace-2.$(DOMAIN):9095
            - --peer-listen=0.0.0.0:9095
            - --set=peer.advertised=millrace-$(INDEX).$(DOMAIN):9095
            - --set=peer.secret.file=/run/secrets/peer
            - --listen=0.0.0.0:9092
            - --advertise=millrace-$(INDEX).$(DOMAIN):9092
            - --admin=0.0.0.0:9644
            - --set=allow.insecure=true
            - --set=min.insync.replicas=2
            - --cores=1
            - --log-format=json
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peer, containerPort: 9095}
            - {name: admin, containerPort: 9644}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: "2", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            # Where this forbids io_uring the broker uses epoll. With seccomp.json in each kubelet's seccomp directory:
            # {type: Localhost, localhostProfile: seccomp.json}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: peer, mountPath: /run/secrets, readOnly: true}
      volumes:
        - name: peer
          secret:
            secretName: millrace-peer
            defaultMode: 288 # 0440: a secret that others can read is refused
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
