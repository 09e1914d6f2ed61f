package s3g

import (
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/browser"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// maxStoreLabels is how many labels the store's own name may have in front of .localhost, as in s3.shop.localhost. It
// limits the lookups for one request.
const maxStoreLabels = 2

// refuseAmbiguousHost refuses a request whose host name is below localhost, and begins with the name of a bucket.
//
// All such names resolve, so an SDK without path style reaches the gateway at BUCKET.localhost, and the first folder
// of its key would count as the bucket. The bucket is not taken from the host instead, because storage.localhost may as
// well be the name of the store. The refusal is no secret: NoSuchBucket tells anybody which buckets exist.
func (g *gateway) refuseAmbiguousHost(r *request.Request) error {
	host := strings.ToLower(request.Hostname(r.Host))
	name, isBelowLocalhost := strings.CutSuffix(host, ".localhost")
	if !isBelowLocalhost || name == "s3g" || r.Endpoint != nil { // s3g.localhost is the gateway of Compose
		return nil
	}
	isInDomain := slices.ContainsFunc(g.cfg.Domains, func(domain string) bool { return browser.Within(host, domain) })
	// The console and the pages in buckets were loaded from this host by path, so they address buckets in that way.
	isOfOwnPage := r.Header.Get(browser.ConsoleHeader) != "" || r.Header.Get("Sec-Fetch-Site") == "same-origin"
	if isInDomain || isOfOwnPage {
		return nil
	}

	// No answer is cached, because the first write to a bucket often follows its creation at once.
	for range maxStoreLabels + 1 {
		if request.PlausibleBucket(name) {
			_, err := g.store.GetBucket(r.Context(), client.S3Bucket(name), "")
			locksOut := r.Op == "CreateBucket" && r.Bucket == name
			if err == nil || locksOut {
				domains := host[len(name)+1:]
				if domains == "localhost" { // or Compose's gateway would count as a bucket
					domains += ",s3g.localhost"
				}
				return s3err.InvalidRequest.Withf("The host name may mean the bucket %s, or the store. "+
					"If the client puts buckets into host names, turn on its path-style addressing, "+
					"or set ozone.s3g.domain.name=%s on the server. "+
					"If it is the name of the store, set ozone.s3g.domain.name=%s.", name, domains, host)
			}
			if status := request.Translate(r, err).Status; status >= http.StatusInternalServerError {
				return err // the bucket may exist
			}
		}
		var hasMoreLabels bool
		if name, _, hasMoreLabels = strings.CutLast(name, "."); !hasMoreLabels {
			break
		}
	}
	return nil
}
