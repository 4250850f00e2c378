{{- if not .Values.secrets.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "ashlar.name" .)).data | default dict }}
{{- /* Where lookup works, even an empty list has a kind. */}}
{{- $onlyRenders := and (not $kept) (not (lookup "v1" "Secret" .Release.Namespace "")) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "ashlar.name" . }}
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
  annotations:
    # The volumes stay after an uninstall, and this belongs to them.
    helm.sh/resource-policy: keep
    {{- if $onlyRenders }}
    argocd.argoproj.io/sync-options: Prune=false
    ashlar/why-immutable: Each rendering without access to Kubernetes has other random secrets. Set secrets.existingSecret={{ include "ashlar.name" . }} to keep these.
immutable: true
    {{- end }}
data:
  cluster-secret: {{ get $kept "cluster-secret" | default (randAlphaNum 48 | b64enc) | quote }}
  access-key: {{ .Values.secrets.accessKey | b64enc | default (get $kept "access-key") | default (randAlphaNum 20 | upper | b64enc) | quote }}
  secret-key: {{ .Values.secrets.secretKey | b64enc | default (get $kept "secret-key") | default (randAlphaNum 40 | b64enc) | quote }}
{{- end }}
