{{/* Kubernetes allows a StatefulSet 52 characters. */}}
{{- define "ashlar.name" -}}
{{- ternary .Release.Name (printf "%s-ashlar" .Release.Name) (contains "ashlar" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "ashlar.selector" -}}
app.kubernetes.io/name: ashlar
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "ashlar.labels" -}}
{{ include "ashlar.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "ashlar.secret" -}}
{{- .Values.secrets.existingSecret | default (include "ashlar.name" .) -}}
{{- end -}}

{{/* The name of a pod is POD.podDomain. The kubelet writes it into the pod's /etc/hosts. */}}
{{- define "ashlar.podDomain" -}}
{{ include "ashlar.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "ashlar.s3Domain" -}}
{{- .Values.s3.domain | default (printf "%s.%s.svc" (include "ashlar.name" .) .Release.Namespace) -}}
{{- end -}}

{{/* The scheme that clients inside Kubernetes use. */}}
{{- define "ashlar.scheme" -}}
{{ if .Values.s3.allowHttp }}http{{ else }}https{{ end }}
{{- end -}}

{{- define "ashlar.image" -}}
{{ required "set image.repository to the image that you have pushed" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{- define "ashlar.scratchVolume" -}}
{{ merge (dict "name" "scratch") (.Values.scratchVolume | default (dict "emptyDir" dict)) | toJson }}
{{- end -}}

{{/* The fields of a pod's spec that servers and Jobs share. */}}
{{- define "ashlar.podFields" -}}
# A Service called ashlar-server would otherwise set variables that look like settings.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $field, $value := dict "imagePullSecrets" .Values.image.pullSecrets "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations "priorityClassName" .Values.priorityClassName }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Further pods join through the first three. */}}
{{- define "ashlar.peers" -}}
{{- range $i := until (int (min 3 .Values.replicas)) -}}
{{ if $i }},{{ end }}{{ include "ashlar.name" $ }}-{{ $i }}.{{ include "ashlar.podDomain" $ }}
{{- end -}}
{{- end -}}
