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

// load reads the version in a row, or returns nil if there is none. Anything that was appended to the version after the
// raft index asOf is left out.
//
// Normally the result has all its blocks and parts. But if these lists are long and the client has asked for paging,
// the result has a Layout instead: a handle with which the client fetches the lists page by page.
func (c *call) load(versions table.KeyTable, row []byte, asOf uint64) *ompb.KeyInfo {
	if c.req.GetGetKey().GetPaged() {
		version := versions.Outline(c.tx, row)
		if version.GetLayout() == nil { // the lists are short, so Outline has read them
			return withoutAppends(version, asOf)
		}
		allServersSupportPaging := FeatureLevel(c.tx) >= layoutLevel
		if allServersSupportPaging {
			c.measureLayout(version, asOf)
			return version
		}
	}
	return withoutAppends(versions.Get(c.tx, row), asOf)
}

// measureLayout fills in the totals and the first block of version.Layout, the handle with which a client fetches a
// large version's blocks and parts page by page. If the version was appended to after the raft index asOf, it is cut
// back to its content at that index.
func (c *call) measureLayout(version *ompb.KeyInfo, asOf uint64) {
	layout := version.Layout
	wasAlreadyCurrent := version.CurrentSince <= asOf
	grewLater := version.Generation > asOf // each append raises the generation to its own raft index
	if wasAlreadyCurrent && grewLater {
		c.truncateLayout(version, asOf)
	} else {
		hasAppends := version.Appends != nil
		for part := range table.LayoutParts(c.tx, layout, hasAppends) {
			countPartInLayout(version, part.Number(), part.Size())
		}
		if layout.Parts == 0 { // an object from a single PUT has no parts to add up
			layout.StoredSize = storedSize(version.Encryption, version.Size)
		}
	}

	// After a restore from a backup, om may issue the same handle for another object. Block ids are never reused, so
	// the first block lets checkLayout detect a stale handle.
	layout.FirstBlock = c.firstBlock(layout)
}

// truncateLayout cuts a large version back, in memory, to its content at the raft index asOf. The version was read
// without its lists of blocks and parts, and has only version.Layout, a handle for these lists. The totals in that
// handle are set to what remains.
func (c *call) truncateLayout(version *ompb.KeyInfo, asOf uint64) {
	// withoutAppends needs the parts to compute the earlier size and checksums, so attach them temporarily.
	hasAppends := version.Appends != nil
	for part := range table.LayoutParts(c.tx, version.Layout, hasAppends) {
		version.Parts = append(version.Parts, part.Decode(c.tx))
	}
	withoutAppends(version, asOf) // modifies version
	remainingParts := version.Parts
	version.Parts = nil

	layout := version.Layout
	for _, part := range remainingParts {
		countPartInLayout(version, part.Number, part.Size)
	}
	if layout.Parts == 0 { // an object from a single PUT has no parts to add up
		layout.StoredSize = storedSize(version.Encryption, version.Size)
	}

	// MetadataBytes includes an amount for each part and each block. withoutAppends has subtracted the parts that it
	// cut off, but it could not see the blocks.
	cutBlocks := c.countBlocksBeyondSize(layout)
	cutMetadata := uint64(listBytes(version.Key, cutBlocks, 0 /* parts */))
	version.MetadataBytes -= min(version.MetadataBytes, cutMetadata)
}

// countPartInLayout adds the next part of a version to the totals in version.Layout. plainSize is the size of the part
// before encryption.
func countPartInLayout(version *ompb.KeyInfo, partNumber uint32, plainSize uint64) {
	layout := version.Layout
	layout.Parts++
	layout.LastPart = partNumber
	layout.StoredSize += storedSize(version.Encryption, plainSize)
}

// countBlocksBeyondSize returns how many blocks of an object lie beyond layout.StoredSize.
//
// A layout refers to the stored list of a large object's blocks. When the object is read as of an earlier time,
// StoredSize is its size at that time, while the list also has the blocks that were appended since.
func (c *call) countBlocksBeyondSize(layout *ompb.Layout) (count int) {
	const firstRow = 0
	var blockEnd uint64
	for _, block := range table.LayoutBlocks(c.tx, layout, firstRow) {
		blockEnd += block.Length()
		if blockEnd > layout.StoredSize {
			count++
		}
	}
	return count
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

// getLayoutBlocks returns a page of the blocks that hold the bytes from r.From to r.To of a large object. All offsets
// count stored bytes from the start of the object.
//
// The object's list of blocks, which r.Layout refers to, is spread over several rows. The page includes a bookmark,
// Resume, with the last row that was read and the offset at which that row starts. The client sends it back, so that
// the next request need not start at the first row.
func (c *call) getLayoutBlocks(r *ompb.GetLayoutBlocks) (*ompb.Response, error) {
	if err := c.checkLayout(r.Layout); err != nil {
		return nil, err
	}

	bookmark := &ompb.LayoutRow{Row: r.Resume.GetRow(), Offset: r.Resume.GetOffset()}
	blockStart := bookmark.Offset
	page := &ompb.BlockPage{Offset: blockStart, Resume: bookmark}
	for row, block := range table.LayoutBlocks(c.tx, r.Layout, bookmark.Row) {
		if blockStart >= r.To || len(page.Blocks) == blocksPerPage {
			break
		}
		if row != bookmark.Row {
			bookmark.Row = row
			bookmark.Offset = blockStart
		}

		blockEnd := blockStart + block.Length()
		if blockEnd <= r.From {
			page.Offset = blockEnd // the block lies before the range, so the page starts after it
		} else {
			page.Blocks = append(page.Blocks, block.Decode(c.tx))
		}
		blockStart = blockEnd
	}

	page.Locations = c.locations(page.Blocks)
	return &ompb.Response{Result: &ompb.Response_BlockPage{BlockPage: page}}, nil
}

// getLayoutParts returns a page of the parts of a large object, selected by part number or byte range. r.Layout is the
// handle for the object's list of parts, which the client got from GetKey.
//
// The page also says where in the object its first part starts: Offset counts plain bytes, and StoredOffset includes
// the overhead of encryption.
func (c *call) getLayoutParts(r *ompb.GetLayoutParts) (*ompb.Response, error) {
	if err := c.checkLayout(r.Layout); err != nil {
		return nil, err
	}

	page := &ompb.PartPage{}
	limit := int(min(r.Limit, partsPerPage))
	var partStart uint64
	const includeAppendedParts = true // the handle does not say whether the object has any
	for stored := range table.LayoutParts(c.tx, r.Layout, includeAppendedParts) {
		number := stored.Number()
		size := stored.Size()
		if r.Selects(number, partStart, size) {
			if len(page.Parts) == limit {
				page.Truncated = true
				break
			}
			part := stored.Decode(c.tx)
			part.Before = nil // only om needs to know what the object was before an append
			page.Parts = append(page.Parts, part)
		} else if len(page.Parts) == 0 { // the page starts after this part
			page.Offset += size
			page.StoredOffset += storedSize(r.Encryption, size)
		}

		if number >= r.Layout.LastPart { // any further parts were appended after the state that the client is reading
			break
		}
		partStart += size
	}
	return &ompb.Response{Result: &ompb.Response_PartPage{PartPage: page}}, nil
}

// freeLayout disposes of the layout of a removed version. A layout is the set of extra rows in which a large version
// lists its blocks and parts. It is nil for a small version.
func (c *call) freeLayout(layout *ompb.Layout) {
	if layout == nil {
		return
	}
	clientsReadInPages := FeatureLevel(c.tx) >= layoutLevel
	if !clientsReadInPages {
		table.DeleteLayout(c.tx, layout)
		return
	}
	// A running download may still fetch pages from these rows, so only queue them. forgetLayouts deletes them later.
	table.FreedLayouts.Put(c.tx, table.LayoutKey(layout), &ompb.FreedLayout{Layout: layout, FreedNs: c.now()})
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
