{{/* The founders, as a JSON list of `bootstrap` entries. */}}
{{- define "atoll.bootstrap" -}}
{{- $founders := .Values.founders }}
{{- if not $founders }}
  {{- if or (ne (int .Values.firstNodeId) 1) (ne (int .Values.nodeIdStep) 1) }}
    {{- fail "firstNodeId or nodeIdStep is set, but founders is empty; list the cluster's founders" }}
  {{- end }}
  {{- if lt (int .Values.replicas) (int .Values.founderCount) }}
    {{- fail "replicas is less than founderCount, but all founders must run; raise replicas, or lower founderCount for a new cluster" }}
  {{- end }}
  {{- range until (int .Values.founderCount) }}
    {{- $host := printf "%s-%d.%s" $.Release.Name . (include "atoll.domain" $) }}
    {{- $founders = append $founders (dict "region" $.Values.region "host" $host) }}
  {{- end }}
{{- end }}
{{- $entries := list }}
{{- range $index, $founder := $founders }}
  {{- $id := add1 $index }}
  {{- $name := printf "%s-%d" $founder.region $id }}
  {{- $address := printf "%s:7400" $founder.host }}
  {{- $entries = append $entries (dict "id" $id "name" $name "region" $founder.region "peer" $address "gossip" $address) }}
{{- end }}
{{- toJson $entries }}
{{- end }}

{{/* The node id of a pod. Takes a list of the root context and the pod's ordinal. */}}
{{- define "atoll.nodeId" -}}
{{- $root := first . }}
{{- $regular := add $root.Values.firstNodeId (mul (last .) $root.Values.nodeIdStep) }}
{{- get $root.Values.nodeIds (printf "%s-%d" $root.Release.Name (last .)) | default $regular | int }}
{{- end }}

{{/* The address on which the nodes listen. The probes, the Services and the scripts rely on the other keys of `listen`. */}}
{{- define "atoll.listenHost" -}}
{{- $listen := .Values.config.listen | default dict }}
{{- range $key, $_ := omit $listen "host" }}
  {{- fail (printf "config.listen.%s is set by the chart; remove it" $key) }}
{{- end }}
{{- $listen.host | default "0.0.0.0" }}
{{- end }}

{{/* The node.yaml of a pod. Takes the same list. */}}
{{- define "atoll.nodeConfig" -}}
{{- $root := first . }}
{{- $values := $root.Values }}
{{- $id := include "atoll.nodeId" . | int }}
{{- $host := printf "%s-%d.%s" $root.Release.Name (last .) (include "atoll.domain" $root) }}
{{- $bootstrap := include "atoll.bootstrap" $root | fromJsonArray }}
{{- $seeds := list }}
{{- range $bootstrap }}
  {{- $seeds = append $seeds .peer }}
{{- end }}
{{- $node := dict "id" $id "name" (printf "%s-%d" $values.region $id) "region" $values.region }}
{{- $config := dict
  "node" $node
  "cluster" $values.cluster
  "data_dir" "/var/lib/atoll/data"
  "tls_dir" "/run/atoll"
  "gossip_key_file" "/run/atoll/gossip-keys"
  "admin_token_file" "/run/atoll/admin-token"
  "listen" (dict "host" (include "atoll.listenHost" $root) "https" 7443 "http_host" "127.0.0.1")
  "advertise_host" $host
  "seeds" $seeds
  "bootstrap" list }}
{{- if le $id (len $bootstrap) }}
  {{- $founder := index $bootstrap (sub $id 1) }}
  {{- if or (ne $founder.peer (printf "%s:7400" $host)) (ne $founder.region $values.region) }}
    {{- $problem := printf "%s in %s has node id %d" $host $values.region $id }}
    {{- $owner := printf "the founder %s in %s" $founder.peer $founder.region }}
    {{- fail (printf "%s, which belongs to %s; correct founders, firstNodeId or nodeIdStep" $problem $owner) }}
  {{- end }}
  {{- $_ := set $config "bootstrap" $bootstrap }}
{{- else if $values.newRegion }}
  {{- $_ := set $node "new_region" true }}
{{- end }}
{{- range $key, $value := omit $values.config "listen" }}
  {{- if hasKey $config $key }}
    {{- fail (printf "config.%s is set by the chart; remove it" $key) }}
  {{- end }}
  {{- $_ := set $config $key $value }}
{{- end }}
{{- /* JSON is valid YAML, and keeps large integers out of exponent notation. */}}
{{- toPrettyJson $config }}
{{- end }}
