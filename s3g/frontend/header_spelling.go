package frontend

import (
	"net/http"
	"strings"
)

// writeHeaderAsAWS sends the headers with the spelling of AWS. HTTP says that case does not matter, but Fluent Bit and
// others search for the bytes "ETag:". Afterwards the headers have Go's names again, under which the logs read them.
func writeHeaderAsAWS(w http.ResponseWriter, status int) {
	h := w.Header()
	type spelling struct{ canonical, aws string }
	renamed := make([]spelling, 0, 16)
	for name := range h {
		if spelt := awsSpelling(name); spelt != name {
			renamed = append(renamed, spelling{canonical: name, aws: spelt})
		}
	}
	for _, names := range renamed {
		h[names.aws] = h[names.canonical]
		delete(h, names.canonical)
	}
	w.WriteHeader(status) // takes a copy
	for _, names := range renamed {
		h[names.canonical] = h[names.aws]
		delete(h, names.aws)
	}
}

// awsSpelling converts Go's canonical name of a header to the upper and lower case in which AWS sends it.
func awsSpelling(name string) string {
	switch {
	case name == "Etag":
		return "ETag"
	case name == "X-Amz-Server-Side-Encryption-Customer-Key-Md5":
		return "x-amz-server-side-encryption-customer-key-MD5"
	case strings.HasPrefix(name, "X-Amz-"):
		return strings.ToLower(name)
	}
	return name
}
