package ompb

// MaxPartBlocks is the most blocks in a part. It keeps the part's row well below the limit of a row.
const MaxPartBlocks = 8192

// Selects reports whether the request asks for a part, which has size plain bytes from offset.
func (x *GetLayoutParts) Selects(number uint32, offset, size uint64) bool {
	overlaps := offset < x.To && offset+size > x.From
	inRange := x.To == 0 || overlaps // 0: the request has no range
	return number > x.After && inRange
}
