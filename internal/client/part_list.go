package client

import (
	"context"
	"math"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// PartList has the parts of an object, in order. A short list comes with the object. The methods fetch a long list
// from om, and return ozerr.KeyNotFound if the object was removed more than a grace period ago.
type PartList struct {
	c          *Client
	parts      []Part
	layout     *ompb.Layout // stands for parts if the list is long
	encryption *Encryption
}

// PartRange is a series of consecutive parts.
type PartRange struct {
	Parts                []Part
	Offset, StoredOffset int64 // plain and stored bytes of the object before the first of the parts
}

// NewPartList returns the list of these parts of an object that is not encrypted.
func NewPartList(parts ...Part) PartList { return PartList{parts: parts} }

// Len returns the number of parts, which is 0 unless the object is a multipart object.
func (l PartList) Len() int { return len(l.parts) + int(l.layout.GetParts()) }

// LastNumber returns the highest part number, or 0.
func (l PartList) LastNumber() int {
	if n := len(l.parts); n > 0 {
		return l.parts[n-1].Number
	}
	return int(l.layout.GetLastPart())
}

// All returns all parts.
func (l PartList) All(ctx context.Context) ([]Part, error) {
	all, err := l.After(ctx, 0, l.Len())
	return all.Parts, err
}

// After returns up to limit parts with numbers above number.
func (l PartList) After(ctx context.Context, number, limit int) (PartRange, error) {
	return l.find(ctx, &ompb.GetLayoutParts{After: limit32(number), Limit: limit32(limit)})
}

// InRange returns the parts that overlap n plain bytes from the offset off.
func (l PartList) InRange(ctx context.Context, off, n int64) (PartRange, error) {
	if n <= 0 {
		return PartRange{}, nil
	}
	return l.find(ctx, &ompb.GetLayoutParts{From: uint64(off), To: uint64(off + n), Limit: math.MaxInt32})
}

// find returns the parts that op selects: from om if the list is long, and otherwise from memory.
func (l PartList) find(ctx context.Context, op *ompb.GetLayoutParts) (found PartRange, err error) {
	if l.layout.GetParts() > 0 {
		return l.fetch(ctx, op)
	}
	var offset int64
	for _, p := range l.parts {
		if len(found.Parts) < int(op.Limit) && op.Selects(uint32(p.Number), uint64(offset), uint64(p.Size)) {
			found.Parts = append(found.Parts, p)
		} else if len(found.Parts) == 0 { // the part is before the range
			found.Offset += p.Size
			found.StoredOffset += l.encryption.StoredSize(p.Size)
		}
		offset += p.Size
	}
	return found, nil
}

// fetch asks om for the parts that op selects, page by page.
func (l PartList) fetch(ctx context.Context, op *ompb.GetLayoutParts) (found PartRange, err error) {
	op.Layout = l.layout
	op.Encryption = encryptionTo(l.encryption)
	for more := true; more && op.Limit > 0; {
		resp, err := l.c.submit(ctx, ompb.New(op))
		if err != nil {
			return PartRange{}, err
		}
		page := resp.GetPartPage()
		if len(found.Parts) == 0 {
			found.Offset = int64(page.GetOffset())
			found.StoredOffset = int64(page.GetStoredOffset())
		}
		for _, p := range page.GetParts() {
			found.Parts = append(found.Parts, partFrom(p))
			op.After = p.GetNumber()
			op.Limit--
		}
		more = page.GetTruncated()
	}
	return found, nil
}
