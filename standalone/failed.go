package standalone

// Failed returns a channel that receives an error if a server cannot continue, because om
// cannot write its log or a datanode cannot use its disks. The caller should then close the
// cluster. Only the first error is sent.
func (c *Cluster) Failed() <-chan error { return c.failed }

func (c *Cluster) fail(err error) {
	select {
	case c.failed <- err:
	default: // only the first error counts
	}
}
