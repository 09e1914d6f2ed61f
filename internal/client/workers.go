package client

// maxIdle is how many goroutines wait for further calls.
const maxIdle = 64

// start runs a call on a datanode, which may never return. It uses a goroutine that has made a call
// before, if one is idle: its stack has grown to the size that a call in the same process needs.
func (c *Client) start(call func()) {
	select {
	case c.calls <- call:
	default:
		c.wg.Go(func() { c.work(call) })
	}
}

// work runs one call after the other. While it waits, it does not keep the memory of the last one.
func (c *Client) work(call func()) {
	for call != nil {
		call()
		call = c.nextCall()
	}
}

// nextCall parks a worker goroutine that has finished a call, and returns the next call for it to run. A nil result
// tells the worker to exit, because maxIdle workers are parked already, or because the client is closed.
func (c *Client) nextCall() func() {
	idleWorkers := c.idle.Add(1)
	defer c.idle.Add(-1)
	if idleWorkers > maxIdle {
		return nil
	}
	select {
	case call := <-c.calls:
		return call
	case <-c.ctx.Done():
		return nil
	}
}
