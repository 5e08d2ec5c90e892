# An application with grizzly-proxy as its sidecar, for the Helm chart's release "db" with three hosts and TLS, in the
# same namespace. Replace the two images. The Secret shop-token holds the application's token. Needs Kubernetes 1.29.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: shop}
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop}
    spec:
      # The application's time to stop, plus 60 s for the requests that the proxy then still runs.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: grizzly-proxy
          # This makes it a sidecar, which starts before the application and stops after it.
          restartPolicy: Always
          image: registry.example.org/grizzly:1
          command: [grizzly-proxy]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The pods, not the service "db": the proxy must tell the hosts apart to leave a dead one.
            - name: GRIZZLY_URL
              value: >-
                https://db-0.db-hosts.$(NAMESPACE).svc:8080,
                https://db-1.db-hosts.$(NAMESPACE).svc:8080,
                https://db-2.db-hosts.$(NAMESPACE).svc:8080
            - name: GRIZZLY_CA_FILE
              value: /etc/grizzly/tls/ca.crt
          # The proxy listens only on the pod's loopback address, which httpGet probes cannot reach. The image has no curl.
          # The application starts when a host is ready, so a wrong URL or certificate stops a rollout.
          startupProbe:
            exec:
              command:
                - bash
                - -c
                - exec 3<>/dev/tcp/127.0.0.1/8079 && printf 'GET /ready HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 300
          # Not /ready: a restart during a failover would lose the transactions that the proxy is about to replay.
          livenessProbe:
            exec:
              command:
                - bash
                - -c
                - exec 3<>/dev/tcp/127.0.0.1/8079 && printf 'GET /health HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext:
            runAsUser: 999
            runAsGroup: 999
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: grizzly-ca, mountPath: /etc/grizzly/tls, readOnly: true}
      containers:
        - name: shop
          image: registry.example.org/shop:1
          env:
            - name: GRIZZLY_URL
              value: http://127.0.0.1:8079
            - name: GRIZZLY_TOKEN
              valueFrom:
                secretKeyRef: {name: shop-token, key: token}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
      volumes:
        - name: grizzly-ca
          secret:
            secretName: db-tls
            # Only the CA's certificate: the Secret's private key would admit this pod as a member of the cluster.
            items: [{key: ca.crt, path: ca.crt}]
