package admin

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Demand returns the memory that a request to the API needs besides its body. The API has no pages, so whatever reads
// counts as a report.
func (s *Service) Demand(r *request.Request, reportMemory int64) frontend.Demand {
	name := strings.TrimPrefix(s.path(r.Request), "v3/")
	reads := r.Method == "GET" || name == "replication/diff"
	switch {
	case name == "trace":
		return frontend.Demand{Bytes: maxUnsentBytes, Streaming: true}
	case reads || isImport(name):
		return frontend.Demand{Bytes: reportMemory}
	}
	return frontend.Demand{}
}

func isImport(name string) bool { return strings.HasPrefix(name, "import-") }

// awaitTurn waits until no other request uses the 64 MiB that a process may take beyond its budget.
func (c *call) awaitTurn() (done func(), err error) {
	user := "" // in open mode
	if c.Caller != nil {
		user = c.Caller.Holder()
	}
	if done, err = c.turns.Wait(c.ctx, user); err != nil {
		return nil, s3err.SlowDown.Wrap(err)
	}
	return done, nil
}

// awaitUnzipping waits for the turn if the files of an import may need more than its charge.
func (c *call) awaitUnzipping() (done func(), err error) {
	if api.UnzippedSize(c.Body) <= frontend.ListingMemory {
		return func() {}, nil
	}
	return c.awaitTurn()
}
