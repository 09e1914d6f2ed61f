# The container registry: two images are pushed, one is deleted, and the garbage is collected.
export REGISTRY_HTTP_NET=unix REGISTRY_HTTP_ADDR=$PWD/socket REGISTRY_LOG_LEVEL=warn
manifest_type=application/vnd.oci.image.manifest.v1+json
api=http://registry/v2

call() { curl --silent --show-error --fail --noproxy '*' --unix-socket socket -H "Accept: $manifest_type" "$@"; }
digest() { echo "sha256:$(sha256sum <"$1" | cut -d ' ' -f 1)"; }
describe() { echo "{\"mediaType\": \"$1\", \"digest\": \"$(digest "$2")\", \"size\": $(wc -c <"$2")}"; }

serve() {
	docker-registry serve settings &
	trap 'kill $!' EXIT
	eventually call $api/
}

push_blob() {
	upload=$(call -X POST -w '%header{location}' $api/app/blobs/uploads/)
	upload=$(call -X PATCH -w '%header{location}' -T "$1" -H 'Content-Type: application/octet-stream' "$upload")
	call -X PUT "$upload&digest=$(digest "$1")"
}

work() {
	serve
	echo '{}' >config
	push_blob config
	for tag in old new; do
		head -c 35M /dev/urandom >$tag.layer # the registry uploads and copies this size in parts
		push_blob $tag.layer
		cat >$tag.manifest <<-END
			{"schemaVersion": 2, "mediaType": "$manifest_type",
			 "config": $(describe application/vnd.oci.image.config.v1+json config),
			 "layers": [$(describe application/vnd.oci.image.layer.v1.tar $tag.layer)]}
		END
		call -T $tag.manifest -H "Content-Type: $manifest_type" $api/app/manifests/$tag
	done
	call -X DELETE "$api/app/manifests/$(digest old.manifest)"
	docker-registry garbage-collect settings
}

verify() {
	serve
	call $api/app/manifests/new | cmp - new.manifest
	call "$api/app/blobs/$(digest new.layer)" | cmp - new.layer
	test "$(call -o /dev/null -w '%{http_code}' "$api/app/blobs/$(digest old.layer)")" = 404
}
