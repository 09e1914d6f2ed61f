package standalone

import "fmt"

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

// omFailed is om's Config.Fatal. It blocks until om is being closed, because om must not write
// anything after a failed write. While om opens it returns at once, so that om.Open can
// return the error.
func (c *Cluster) omFailed(err error) {
	c.fail(fmt.Errorf("the metadata server can't go on: %w", err))
	if c.omRuns.Load() {
		<-c.ending
	}
}

// watch reports the failure of the named server to Failed.
func (c *Cluster) watch(name string, failed <-chan error) {
	c.watches.Go(func() {
		select {
		case err := <-failed:
			c.fail(fmt.Errorf("%s can't go on: %w", name, err))
		case <-c.ending:
		}
	})
}
