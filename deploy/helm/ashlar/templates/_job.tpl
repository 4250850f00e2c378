{{/*
The template of a pod that runs one command as an operator. It takes a dict: root, args, and optionally env, a secret
for /etc/ashlar/job and a claim for /export. A stored login would expire, so each pod gets its own with the cluster secret.
*/}}
{{- define "ashlar.jobPod" -}}
{{- $root := .root }}
{{- $container := dict "image" (include "ashlar.image" $root) "imagePullPolicy" $root.Values.image.pullPolicy "securityContext" $root.Values.securityContext "resources" ($root.Values.jobResources | default dict) "terminationMessagePolicy" "FallbackToLogsOnError" -}}
metadata:
  labels:
    # The Services and the disruption budget must not select it.
    app.kubernetes.io/name: ashlar-job
    app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
  annotations: {{ toJson ($root.Values.podAnnotations | default dict) }}
spec:
  {{- include "ashlar.podFields" $root | nindent 2 }}
  restartPolicy: Never
  initContainers:
    - name: login
      {{- toYaml $container | nindent 6 }}
      args: [login, {{ include "ashlar.peers" $root | quote }}, --cluster-secret-file=/etc/ashlar/cluster/cluster-secret]
      volumeMounts:
        - {name: login, mountPath: /dev/shm}
        - {name: cluster, mountPath: /etc/ashlar/cluster, readOnly: true}
  containers:
    - name: ashlar
      {{- toYaml $container | nindent 6 }}
      args: {{ toJson .args }}
      env: {{ toJson (.env | default list) }}
      volumeMounts:
        - {name: login, mountPath: /dev/shm}
        - {name: scratch, mountPath: /tmp}
        {{- if .secret }}
        - {name: job, mountPath: /etc/ashlar/job, readOnly: true}
        {{- end }}
        {{- if .claim }}
        - {name: export, mountPath: /export}
        {{- end }}
  volumes:
    - {name: login, emptyDir: {medium: Memory}}
    - {{ include "ashlar.scratchVolume" $root }}
    - name: cluster
      secret: {secretName: {{ include "ashlar.secret" $root | quote }}, defaultMode: 0440, items: [{key: cluster-secret, path: cluster-secret}]}
    {{- with .secret }}
    - {name: job, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
    {{- end }}
    {{- with .claim }}
    - {name: export, persistentVolumeClaim: {claimName: {{ quote . }}}}
    {{- end }}
{{- end -}}

{{/* It takes the dict of ashlar.jobPod, with a name and a schedule. Kubernetes allows a CronJob 52 characters. */}}
{{- define "ashlar.cronJob" -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "ashlar.name" .root | trunc 45 | trimSuffix "-" }}-{{ .name }}
  labels:
    {{- include "ashlar.labels" .root | nindent 4 }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        {{- include "ashlar.jobPod" . | nindent 8 }}
{{- end -}}
