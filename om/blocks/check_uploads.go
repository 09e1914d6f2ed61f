package blocks

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// CheckUploads returns the error with which an upload with the default redundancy would be refused now, or nil. It is a
// dry run of an allocation that avoids the given unresponsive datanodes.
func (m *Manager) CheckUploads(unresponsiveNodes []string) error {
	// Small and large objects may be stored with different layouts, so either kind can fail on its own.
	for _, small := range []bool{true, false} {
		req, err := m.parse(&ompb.AllocateBlocks{Small: small, ExcludeNodes: unresponsiveNodes})
		if err != nil {
			return err
		}
		req.layout, err = m.alloc.feasibleScheme(req)
		if err != nil {
			return err
		}
		if _, err := m.alloc.pickSafe(req); err != nil {
			return err
		}
	}
	return nil
}
