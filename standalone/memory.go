package standalone

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/memory"
)

// omInProcess is the share of a child process in the budget of a store that has no child process.
func omInProcess(memory.Budget) memory.Budget { return 0 }

// divideMemory finds the budget of the store, of which om's process takes ofChild. It keeps this process within the
// rest, if the store owns the process.
func (c *Cluster) divideMemory(ofChild func(memory.Budget) memory.Budget) {
	budget := memory.FromConf(c.opts.Conf)
	c.memory = &memory.Process{Budget: budget, Share: budget - ofChild(budget), Least: memory.LeastForStore}
	if c.opts.OwnsProcess {
		c.background(func(ctx context.Context) {
			c.memory.Limit(ctx, func(line string) { c.opts.Log.Error().Msg(line) })
		})
	}
}
