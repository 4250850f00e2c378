{{- /* If replicas falls, one Job empties the last pods before they go, and another takes them out of the cluster afterwards. */}}
{{- $name := include "ashlar.name" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $pods := list }}
{{- range untilStep (int .Values.replicas) (int (dig "spec" "replicas" 0 $running)) 1 }}
{{- if not (dig "status" "readyReplicas" 0 $running) }}
{{- fail (printf "replicas cannot fall from %v to %v while no pod is ready, because the last pods may hold data or votes. Recover the cluster first. If it has never started, run `helm uninstall %s`, and install it with fewer replicas" $running.spec.replicas $.Values.replicas $.Release.Name) }}
{{- end }}
{{- /* A pod that has never got a volume has nothing to give up. */}}
{{- $pod := printf "%s-%d" $name . }}
{{- range until (int $.Values.disks.count) }}
{{- if dig "spec" "volumeName" "" (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "disk%d-%s" . $pod)) }}
{{- $pods = append $pods $pod | uniq }}
{{- end }}
{{- end }}
{{- end }}
{{- if $pods }}
{{- $machines := printf "--machine=%s" (join "," $pods) }}
{{- $drain := dict "hook" "pre-upgrade" "retries" 1 "args" (list "node" "drain" $machines "--wait") }}
{{- /* The removal is refused until the pods have stopped. */}}
{{- $remove := dict "hook" "post-upgrade" "retries" 6 "args" (list "node" "remove" $machines) }}
{{- range $verb, $job := dict "drain" $drain "remove" $remove }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $verb }}
  labels:
    {{- include "ashlar.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $job.hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: {{ $job.retries }}
  template:
    {{- include "ashlar.jobPod" (dict "root" $ "args" $job.args) | nindent 4 }}
{{- end }}
{{- end }}
