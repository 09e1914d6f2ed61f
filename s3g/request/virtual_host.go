package request

import (
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/frontend"
)

// VirtualBucket returns the bucket in a host name: the part before the longest matching domain,
// "" if there is none. ctx is that of the request: at the console's own address, no host name is a bucket.
func VirtualBucket(ctx context.Context, host string, domains []string) string {
	if len(domains) == 0 || frontend.AtConsoleAddress(ctx) {
		return ""
	}
	host = strings.ToLower(Hostname(host))
	best, bucket := -1, ""
	for _, d := range domains {
		if rest, ok := strings.CutSuffix(host, d); ok && len(d) > best && (rest == "" || strings.HasSuffix(rest, ".")) {
			best, bucket = len(d), strings.TrimSuffix(rest, ".")
		}
	}
	return bucket
}

// WebsiteBucket returns the bucket whose website has that host name, "" if there is none. The name
// has the form BUCKET.s3-website.DOMAIN or, as in some regions of AWS,
// BUCKET.s3-website-REGION.DOMAIN.
func WebsiteBucket(host string) string {
	name, rest, ok := strings.Cut(strings.ToLower(Hostname(host)), ".s3-website")
	if !ok || (rest != "" && rest[0] != '.' && rest[0] != '-') {
		return ""
	}
	return name
}

// Hostname returns a Host header without the port and the brackets of IPv6.
func Hostname(host string) string {
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, _, _ = strings.Cut(inner, "]")
		return inner
	}
	name, _, _ := strings.Cut(host, ":")
	return strings.TrimSuffix(name, ".")
}
