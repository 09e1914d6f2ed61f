// Long lists of blocks and parts are read in pages. A lookup returns their name, the layout, which stays valid
// whatever happens to the key: after the removal of its version, a layout stays until ForgetLayouts.

package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// layoutLevel is the feature level from which every om serves pages and keeps freed layouts.
	layoutLevel = 2

	blocksPerPage = 128
	partsPerPage  = 512
)

// load returns the version in a row with the content that it had at a raft index, or nil. Normally the version has all
// its blocks and parts. If these lists are long and the client can read them in pages, it only has their name, the
// layout.
func (c *call) load(rows table.KeyTable, row []byte, at uint64) *ompb.KeyInfo {
	if c.req.GetGetKey().GetPaged() {
		switch v := rows.Outline(c.tx, row); {
		case v.GetLayout() == nil: // the lists are short, so v has them already
			return withoutAppends(v, at)
		case FeatureLevel(c.tx) >= layoutLevel:
			// Below this level, not every om serves pages, and the client gets the complete lists after all.
			c.measureLayout(v, at)
			return v
		}
	}
	return withoutAppends(rows.Get(c.tx, row), at)
}

// measureLayout fills in the totals of v.Layout as they were at the raft index at, and cuts later appends off v. A
// large version is read without its lists of blocks and parts. v.Layout names these lists, and clients fetch them in
// pages.
func (c *call) measureLayout(v *ompb.KeyInfo, at uint64) {
	l := v.Layout
	mayHaveAppends := v.Appends != nil
	parts := table.LayoutParts(c.tx, v.Layout, mayHaveAppends)
	count := func(number uint32, size uint64) {
		l.Parts++
		l.LastPart = number
		l.StoredSize += storedSize(v.Encryption, size)
	}
	// Each append raises the generation to its raft index.
	truncated := v.CurrentSince <= at && at < v.Generation
	if truncated {
		// withoutAppends computes the earlier checksums from the parts, so v gets its parts for this call.
		for p := range parts {
			v.Parts = append(v.Parts, p.Decode(c.tx))
		}
		for _, p := range withoutAppends(v, at).Parts {
			count(p.Number, p.Size)
		}
		v.Parts = nil
	} else {
		for p := range parts {
			count(p.Number(), p.Size())
		}
	}
	// An object from a single PUT has no parts to add up.
	if l.Parts == 0 {
		l.StoredSize = storedSize(v.Encryption, v.Size)
	}
	if truncated { // v has no blocks here, so withoutAppends could not subtract the metadata of the appended ones
		v.MetadataBytes -= min(v.MetadataBytes, uint64(listBytes(v.Key, c.laterBlocks(l), 0)))
	}
	// A restored om can use the name of a layout again. The first block tells the two layouts apart.
	l.FirstBlock = c.firstBlock(l)
}

// laterBlocks counts the blocks that were appended after the end of a layout.
func (c *call) laterBlocks(l *ompb.Layout) (n int) {
	var end uint64
	for _, b := range table.LayoutBlocks(c.tx, l, 0) {
		end += b.Length()
		if end > l.StoredSize {
			n++
		}
	}
	return n
}

func (c *call) firstBlock(l *ompb.Layout) *commonpb.BlockID {
	for _, b := range table.LayoutBlocks(c.tx, l, 0) {
		return b.Decode(c.tx).Id
	}
	return nil
}

// checkLayout returns KeyNotFound if a layout no longer exists.
func (c *call) checkLayout(l *ompb.Layout) error {
	if !table.HasLayout(c.tx, l) || !proto.Equal(c.firstBlock(l), l.FirstBlock) {
		return ozerr.New(ozerr.KeyNotFound, "the object was deleted or replaced while it was read")
	}
	return nil
}

// getLayoutBlocks returns a page of the blocks that hold the stored bytes from r.From to r.To. The page's Resume names
// the last body row that was read, so that the next request need not start at the first row.
func (c *call) getLayoutBlocks(r *ompb.GetLayoutBlocks) (*ompb.Response, error) {
	if err := c.checkLayout(r.Layout); err != nil {
		return nil, err
	}
	// Three offsets count stored bytes from the start of the object: offset up to the next block, page.Offset up to the
	// first block of the page, and page.Resume.Offset up to the body row in Resume.
	offset := r.Resume.GetOffset()
	page := &ompb.BlockPage{Offset: offset, Resume: &ompb.LayoutRow{Row: r.Resume.GetRow(), Offset: offset}}
	for row, b := range table.LayoutBlocks(c.tx, r.Layout, page.Resume.Row) {
		if offset >= r.To || len(page.Blocks) == blocksPerPage {
			break
		}
		if row != page.Resume.Row {
			page.Resume.Row = row
			page.Resume.Offset = offset
		}
		offset += b.Length()
		if offset <= r.From { // the block ends before the range
			page.Offset = offset
		} else {
			page.Blocks = append(page.Blocks, b.Decode(c.tx))
		}
	}
	page.Locations = c.locations(page.Blocks)
	return &ompb.Response{Result: &ompb.Response_BlockPage{BlockPage: page}}, nil
}

// getLayoutParts returns a page of the parts that r selects, with the offset of the first one in the object.
func (c *call) getLayoutParts(r *ompb.GetLayoutParts) (*ompb.Response, error) {
	if err := c.checkLayout(r.Layout); err != nil {
		return nil, err
	}
	page := &ompb.PartPage{}
	limit := int(min(r.Limit, partsPerPage))
	var offset uint64
	const mayHaveAppends = true
	for p := range table.LayoutParts(c.tx, r.Layout, mayHaveAppends) {
		number := p.Number()
		size := p.Size()
		switch selected := r.Selects(number, offset, size); {
		case selected && len(page.Parts) == limit:
			page.Truncated = true
		case selected:
			part := p.Decode(c.tx)
			// Only om needs to know what the object was before an append.
			part.Before = nil
			page.Parts = append(page.Parts, part)
		case len(page.Parts) == 0: // the part lies before the page
			page.Offset += size
			page.StoredOffset += storedSize(r.Encryption, size)
		}
		offset += size
		if page.Truncated || number >= r.Layout.LastPart { // later parts were appended after the state that is read
			break
		}
	}
	return &ompb.Response{Result: &ompb.Response_PartPage{PartPage: page}}, nil
}

// freeLayout disposes of the rows with a removed version's long lists of blocks and parts. A download may still read
// them page by page, so they are only queued for deletion. l is nil if the version had no such rows.
func (c *call) freeLayout(l *ompb.Layout) {
	if l == nil {
		return
	}
	if FeatureLevel(c.tx) < layoutLevel { // at this level, nobody reads in pages
		table.DeleteLayout(c.tx, l)
	} else {
		table.FreedLayouts.Put(c.tx, table.LayoutKey(l), &ompb.FreedLayout{Layout: l, FreedNs: c.now()})
	}
}

func (c *call) forgetLayouts(r *ompb.ForgetLayouts) (*ompb.Response, error) {
	for _, l := range r.Layouts {
		if freed := table.FreedLayouts.Get(c.tx, table.LayoutKey(l)); freed != nil {
			table.DeleteLayout(c.tx, freed.Layout)
			table.FreedLayouts.Delete(c.tx, table.LayoutKey(l))
		}
	}
	return nil, nil
}
