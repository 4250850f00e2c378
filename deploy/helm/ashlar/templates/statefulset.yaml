{{- /* `helm upgrade --reuse-values` leaves out newer sections of values.yaml, so these are in parentheses. */}}
{{- $name := include "ashlar.name" . }}
{{- $disks := until (int .Values.disks.count) }}
{{- $stopDelay := int (ternary .Values.stopDelaySeconds 5 (hasKey .Values "stopDelaySeconds")) }}
{{- $stopWait := int (ternary .Values.stopWaitSeconds 604800 (hasKey .Values "stopWaitSeconds")) }}
{{- /* The API server rewrites sizes, so the values are compared with an annotation. */}}
{{- $claims := printf "count=%d size=%s storageClass=%s" (len $disks) .Values.disks.size .Values.disks.storageClass }}
{{- $before := dig "metadata" "annotations" "ashlar/disks" $claims (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if ne $claims $before }}
{{- fail (printf "Kubernetes cannot change the disks of a StatefulSet from %q to %q. To grow the volumes, raise the size of each claim, run `kubectl --namespace %s delete statefulset %s --cascade=orphan`, which keeps the pods, and repeat this command. Instead of more disks, add pods with replicas" $before $claims .Release.Namespace $name) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
  annotations:
    ashlar/disks: {{ quote $claims }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-pods
  # No pod is ready without a quorum, so they start together. An update replaces one pod at a time, but ignores that pods
  # with lower numbers are down. So the server itself delays its stop.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "ashlar.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ashlar.labels" . | nindent 8 }}
      annotations:
        checksum/setup: {{ list .Values.setup .Values.secrets.accessKey | toYaml | sha256sum | quote }}
        {{- /* A new secret restarts the pods. A hash of it would let everybody who sees a pod test guesses. */}}
        {{- $secret := lookup "v1" "Secret" .Release.Namespace (include "ashlar.secret" .) }}
        {{- $secretVersion := dig "spec" "template" "metadata" "annotations" "ashlar/secret-version" "" (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
        {{- if .Values.secrets.existingSecret }}
        {{- $secretVersion = dig "metadata" "resourceVersion" "" $secret }}
        {{- else if and $secret .Values.secrets.secretKey (ne (b64enc .Values.secrets.secretKey) (dig "data" "secret-key" "" $secret)) }}
        {{- $secretVersion = print "revision " .Release.Revision }}
        {{- end }}
        ashlar/secret-version: {{ $secretVersion | quote }}
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: scratch
        {{- if .Values.rescueImage }}
        kubectl.kubernetes.io/default-container: ashlar
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "ashlar.podFields" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add 30 $stopDelay $stopWait }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" .Values.topologyKey "labelSelector" (dict "matchLabels" (include "ashlar.selector" . | fromYaml)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      {{- with .Values.rescueImage }}
      initContainers:
        - name: rescue
          image: {{ quote . }}
          imagePullPolicy: IfNotPresent
          command: [/bin/busybox, sh, -c, /bin/busybox cp -f /bin/busybox /rescue && /rescue/busybox --install -s /rescue]
          securityContext: {{ toJson $.Values.securityContext }}
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - {name: rescue, mountPath: /rescue}
      {{- end }}
      containers:
        - name: ashlar
          image: {{ include "ashlar.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- if .Values.rescueImage }}
          # Each `start-server` is good for one start, so a crash never repeats its flags.
          command:
            - /rescue/sh
            - -efc
            - |
              trap 'exit 0' TERM
              rm -f /rescue/flags
              printf '%s\n' '#!/rescue/sh -C' 'echo "$@" >/rescue/flags' >/rescue/start-server
              chmod +x /rescue/start-server
              echo 'rescueImage is set, so the server waits for the command start-server'
              until [ -s /rescue/flags ]; do sleep 1; done
              read -r flags </rescue/flags
              exec ashlar "$@" $flags
            - rescue
          {{- end }}
          args:
            - server
            {{- range $disks }}
            - /disk{{ . }}
            {{- end }}
            - --listen=$(POD_NAME).{{ include "ashlar.podDomain" . }}
            - --peers=$(PEERS)
            - --s3-listen=:7480
            - --console-listen=:7490
            - --domain={{ include "ashlar.s3Domain" . }}
            {{- with .Values.s3.url }}
            - --s3-url={{ . }}
            {{- end }}
            {{- with (.Values.console).url }}
            - --console-url={{ . }}
            {{- end }}
            {{- if or .Values.s3.allowPublic (.Values.websites).enabled }}
            - --allow-public
            {{- end }}
            {{- if .Values.s3.allowHttp }}
            - --allow-http
            {{- end }}
            {{- if .Values.s3.tlsSecret }}
            - --https-cert=/etc/ashlar/tls/tls.crt
            - --https-key=/etc/ashlar/tls/tls.key
            {{- end }}
            {{- with .Values.s3.trustedProxies }}
            - --trusted-proxies={{ join "," . }}
            {{- end }}
            {{- if (.Values.websites).enabled }}
            - --website-listen=:8080
            {{- with .Values.websites.url }}
            - --website-url={{ . }}
            {{- end }}
            {{- with .Values.websites.domain }}
            - --website-domain={{ . }}
            {{- end }}
            {{- with .Values.websites.exclude }}
            - --website-exclude={{ join "," . }}
            {{- end }}
            {{- end }}
            {{- with .Values.buckets }}
            - --buckets={{ join "," . }}
            {{- end }}
            {{- if .Values.setup }}
            - --setup=/etc/ashlar/setup/setup.yaml
            {{- end }}
            {{- if (.Values.encryption).rootKeySecret }}
            - --root-key-file=/etc/ashlar/encryption/root-key
            {{- end }}
            {{- if (.Values.encryption).rotate }}
            - --old-root-key-file=/etc/ashlar/encryption/old-root-key
            {{- end }}
            {{- if (.Values.encryption).disksAreEncrypted }}
            - --disks-are-encrypted
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- if .Values.rescueImage }}
            - {name: PATH, value: "/usr/bin:/rescue"}
            {{- end }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: PEERS
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: peers}}
            - {name: ASHLAR_SERVER_STOP_WAIT, value: {{ $stopWait }}s}
            {{- $service := printf "%s.%s" $name .Release.Namespace }}
            - name: ASHLAR_SERVER_HTTPS_HOSTS
              value: {{ $name }},{{ $service }},{{ $service }}.svc,{{ $service }}.svc.{{ .Values.clusterDomain }}
            {{- range list "cluster-secret" "access-key" "secret-key" }}
            - name: ASHLAR_SERVER_{{ . | replace "-" "_" | upper }}
              valueFrom: {secretKeyRef: {name: {{ include "ashlar.secret" $ | quote }}, key: {{ . }}}}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: s3, containerPort: 7480}
            - {name: console, containerPort: 7490}
            {{- if (.Values.websites).enabled }}
            - {name: websites, containerPort: 8080}
            {{- end }}
            - {name: peers, containerPort: 7470}
          {{- if not .Values.rescueImage }}
          # A pod is live while it waits for its peers: a restart would not bring them back.
          startupProbe:
            httpGet: {path: /minio/health/live, port: s3}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
            terminationGracePeriodSeconds: {{ add 30 $stopDelay }}
          livenessProbe:
            httpGet: {path: /minio/health/live, port: s3}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ add 30 $stopDelay }}
          {{- end }}
          # A pod is ready if it can serve. Only where servers do not delay their stop, it also needs its copies and its
          # vote, so that the disruption budget holds back evictions.
          readinessProbe:
            httpGet:
              path: /minio/health/ready
              port: s3
              {{- if not $stopWait }}
              httpHeaders:
                - {name: X-Ashlar-Check, value: redundancy}
              {{- end }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          {{- if and $stopDelay (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
          lifecycle:
            preStop:
              sleep: {seconds: {{ $stopDelay }}}
          {{- end }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: scratch, mountPath: /tmp}
            {{- if .Values.rescueImage }}
            - {name: rescue, mountPath: /rescue}
            {{- end }}
            {{- range $disks }}
            - {name: disk{{ . }}, mountPath: /disk{{ . }}}
            {{- end }}
            {{- if .Values.s3.tlsSecret }}
            - {name: tls, mountPath: /etc/ashlar/tls, readOnly: true}
            {{- end }}
            {{- if .Values.setup }}
            - {name: setup, mountPath: /etc/ashlar/setup, readOnly: true}
            {{- end }}
            {{- if (.Values.encryption).rootKeySecret }}
            - {name: encryption, mountPath: /etc/ashlar/encryption, readOnly: true}
            {{- end }}
      volumes:
        - {{ include "ashlar.scratchVolume" . }}
        {{- if .Values.rescueImage }}
        - {name: rescue, emptyDir: {}}
        {{- end }}
        {{- with (.Values.encryption).rootKeySecret }}
        - {name: encryption, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- with .Values.s3.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- if .Values.setup }}
        - {name: setup, secret: {secretName: {{ $name }}-setup, defaultMode: 0440}}
        {{- end }}
  volumeClaimTemplates:
    {{- range $disks }}
    - metadata:
        name: disk{{ . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.disks.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $.Values.disks.size | quote }}
    {{- end }}
