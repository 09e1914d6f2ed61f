package client

import (
	"context"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Location is a range of an object's bytes, and where it is stored.
type Location struct {
	Container, Local uint64   // the block
	Offset, Length   int64    // the bytes of the block that belong to the object
	KeyOffset        int64    // offset of these bytes in the object
	Nodes            []string // addresses of the datanodes that hold the container
	Scheme           Scheme   // with which the container is encoded
}

// Locations returns where the object's bytes are stored, in order. It returns nil for an object
// from a listing, which has no blocks.
func (o Object) Locations(ctx context.Context) ([]Location, error) {
	var list []Location
	for b, err := range o.blocks.inRange(ctx, 0, o.blocks.size()) {
		if err != nil {
			return nil, err
		}
		l := Location{
			Container: b.GetId().GetContainer(), Local: b.GetId().GetLocal(),
			Offset: int64(b.GetOffset()), Length: int64(b.GetLength()), KeyOffset: int64(b.start),
		}
		for _, n := range b.replicas.GetNodes() {
			l.Nodes = append(l.Nodes, n.GetAddress())
		}
		l.Scheme = ompb.SchemeOf(b.replicas.GetEncoding())
		list = append(list, l)
	}
	return list, nil
}
