package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
)

// omContext returns the context for a request to om whose caller has set no deadline. The context expires after
// Config.OMTimeout without progress of the disks for which om is waiting.
func (c *Client) omContext(parent context.Context) (context.Context, context.CancelFunc) {
	if c.cfg.OMProgress == nil {
		return context.WithTimeout(parent, c.cfg.OMTimeout)
	}
	return diskprogress.WithTimeout(parent, c.cfg.OMTimeout,
		func(context.Context) time.Time { return c.cfg.OMProgress() })
}
