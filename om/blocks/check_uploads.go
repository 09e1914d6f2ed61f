package blocks

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// CheckUploads returns the error with which an upload with the default redundancy would be refused now, or nil. The
// silent datanodes count as failed. It makes the same choices as an allocation, and changes nothing.
func (m *Manager) CheckUploads(silent []string) error {
	for _, small := range []bool{true, false} {
		r, err := m.parse(&ompb.AllocateBlocks{Small: small, ExcludeNodes: silent})
		if err != nil {
			return err
		}
		r.layout, err = m.alloc.feasibleScheme(r)
		if err != nil {
			return err
		}
		if _, err := m.alloc.pickSafe(r); err != nil {
			return err
		}
	}
	return nil
}
