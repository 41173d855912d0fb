{{- /* Refuses values that would break existing claims, before Helm changes anything. Creates no object. */}}
{{- $secrets := include "atoll-csi.claimSecrets" . | fromJsonArray }}

{{- /*
A PersistentVolume keeps the names of its Secrets. The Role is not derived from them: the controller can create PersistentVolumes,
and could then grant itself any Secret. A release without a controller needs no right to list them.
*/}}
{{- if or $secrets (lookup "v1" "ServiceAccount" .Release.Namespace (printf "%s-controller" .Release.Name)) }}
  {{- range $volume := (lookup "v1" "PersistentVolume" "" "").items }}
    {{- $annotations := .metadata.annotations | default dict }}
    {{- if eq (get $annotations "pv.kubernetes.io/provisioned-by") $.Values.driverName }}
      {{- $prefix := "volume.kubernetes.io/provisioner-deletion-secret-" }}
      {{- $deletion := dict "name" (get $annotations (print $prefix "name")) "namespace" (get $annotations (print $prefix "namespace")) }}
      {{- range compact (list $deletion (.spec.csi).controllerExpandSecretRef) }}
        {{- if and (eq .namespace $.Release.Namespace) (not (has .name $secrets)) }}
          {{- $reason := printf "PersistentVolume %s needs the Secret %q to be expanded or deleted" $volume.metadata.name .name }}
          {{- fail (printf "%s; keep that Secret, and add %s to claims.previousSecrets" $reason .name) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Kubernetes would refuse a changed StorageClass too, but Helm would still apply the other objects. */}}
{{- $changed := list }}
{{- range include (print .Template.BasePath "/storageclasses.yaml") . | splitList "\n---\n" | rest }}
  {{- $class := fromYaml . }}
  {{- $live := lookup "storage.k8s.io/v1" "StorageClass" "" $class.metadata.name }}
  {{- $owner := ($live.metadata).annotations | default dict }}
  {{- $release := list (get $owner "meta.helm.sh/release-namespace") (get $owner "meta.helm.sh/release-name") }}
  {{- if deepEqual $release (list $.Release.Namespace $.Release.Name) }}
    {{- range list "provisioner" "parameters" "reclaimPolicy" }}
      {{- if not (deepEqual (get $live .) (get $class .)) }}
        {{- $changed = append $changed $class.metadata.name | uniq }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- with $changed }}
  {{- $command := printf "kubectl delete storageclass %s" (join " " .) }}
  {{- fail (printf "Kubernetes cannot change a StorageClass; run `%s`, which keeps existing claims, and upgrade again" $command) }}
{{- end }}
