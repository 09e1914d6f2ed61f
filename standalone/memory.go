package standalone

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/memory"
)

// divideMemory finds the budget of the store, and keeps this process within its share if the store owns the process.
func (c *Cluster) divideMemory() {
	budget := memory.FromConf(c.opts.Conf)
	c.memory = &memory.Process{Budget: budget, Share: budget, Least: memory.LeastForStore}
	if c.several() {
		c.memory.Share -= budget.OM()
	}
	if c.opts.OwnsProcess {
		c.background(func(ctx context.Context) {
			c.memory.Limit(ctx, func(line string) { c.opts.Log.Error().Msg(line) })
		})
	}
}
