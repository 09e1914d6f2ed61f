// A seed creates each of its buckets and objects only once, so that what an application has deleted stays deleted. The
// record is part of the change that it stands for, so no crash can separate the two.

package state

import (
	"bytes"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkNotSeeded refuses a request of a seed that has been made before.
func (c *call) checkNotSeeded() error {
	if len(c.req.Seed) == 0 {
		return nil
	}
	if err := checkShort(string(c.req.Seed)); err != nil {
		return err
	}
	if table.Seeded.Has(c.tx, c.req.Seed) {
		return ozerr.New(ozerr.PreconditionFailed, "this was seeded before")
	}
	return nil
}

// noteSeeded records a request of a seed if its bucket or object exists now, whoever has created it.
func (c *call) noteSeeded(resp *ompb.Response) {
	if len(c.req.Seed) == 0 {
		return
	}
	switch ozerr.Code(resp.GetError().GetCode()) {
	case "", ozerr.PreconditionFailed, ozerr.BucketAlreadyExists, ozerr.BucketAlreadyOwned:
		table.Seeded.Put(c.tx, c.req.Seed, nil)
	}
}

func (c *call) listSeeded(r *ompb.ListSeeded) (*ompb.Response, error) {
	const digestsInPage = 10_000
	list := &ompb.SeededList{}
	for digest := range table.Seeded.Scan(c.tx, nil, []byte(afterName(string(r.After)))) {
		if list.Truncated = len(list.Digests) == digestsInPage; list.Truncated {
			break
		}
		list.Digests = append(list.Digests, bytes.Clone(digest))
	}
	return &ompb.Response{Result: &ompb.Response_Seeded{Seeded: list}}, nil
}
