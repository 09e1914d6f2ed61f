package admin

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Demand returns the memory that a request to the API needs besides its body. The API returns whole lists instead of
// pages, so each GET and each import is charged for a large response.
func (s *Service) Demand(r *request.Request) frontend.Demand {
	name := strings.TrimPrefix(s.path(r.Request), "v3/")
	switch {
	case name == "trace":
		return frontend.Demand{Bytes: maxUnsentBytes, Streaming: true}
	case isDownload(name):
		return frontend.Demand{Bytes: s.LargeResponseMemory, Streaming: true}
	case r.Method == "GET" || isImport(name):
		return frontend.Demand{Bytes: s.LargeResponseMemory}
	}
	return frontend.Demand{}
}

func isImport(name string) bool { return strings.HasPrefix(name, "import-") }

// acquireSpareMemory waits until this request may use the gateway's spare memory. Call release when finished.
//
// Requests share a fixed memory budget, but a few steps, such as deriving an encryption key, need far more than a
// request's share. For those steps, the process may exceed its budget by 64 MiB, for one request at a time.
func (c *call) acquireSpareMemory() (release func(), err error) {
	// The queue serves users in turn, so that one user's requests cannot starve the others.
	user := "" // without authentication, all requests count as one user's
	if c.Caller != nil {
		user = c.Caller.Holder()
	}
	if c.hadTurn { // it may have changed something since, and so must not be refused
		grant, err := c.turns.Acquire(c.ctx, fairqueue.Class{User: user}, 1)
		return grant.Release, err
	}
	if release, err = c.turns.Wait(c.ctx, user); err != nil {
		return nil, s3err.SlowDown.Wrap(err)
	}
	c.hadTurn = true
	return release, nil
}

// acquireImportMemory makes sure that there is memory to unpack the import in c.Body. The caller calls done afterwards.
func (c *call) acquireImportMemory() (done func(), err error) {
	limit := c.Memory.Import()
	switch needed := api.ImportMemory(c.Body, limit); {
	case needed > limit:
		return nil, s3err.InvalidRequest.Withf("The export is too large for the %d MiB of memory that this server "+
			"has for an import. Give the server more memory (mini.memory), or split the export.", limit>>20)
	case needed > c.LargeResponseMemory:
		// The gateway reserved c.LargeResponseMemory when it admitted this request, and the import needs more. The rest
		// comes from outside the memory budget, which only one request at a time may exceed.
		return c.acquireSpareMemory()
	}
	return func() {}, nil
}
