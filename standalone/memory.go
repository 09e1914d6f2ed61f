package standalone

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/memory"
)

// omInProcess is the share of a child process in the budget of a store that has no child process.
func omInProcess(memory.Budget) memory.Budget { return 0 }

// divideMemory splits the configured memory budget between this process and om's child process. childShare computes
// the child's part from the total, and this process gets the rest.
func (c *Cluster) divideMemory(childShare func(total memory.Budget) memory.Budget) {
	total := memory.FromConf(c.opts.Conf)
	c.memory = &memory.Process{Budget: total, Share: total - childShare(total), Least: memory.LeastForStore}

	// Go's memory limit applies to the whole process, so a store that is embedded in another program must not set it.
	if c.opts.OwnsProcess {
		logError := func(message string) { c.opts.Log.Error().Msg(message) }
		c.background(func(ctx context.Context) { c.memory.Limit(ctx, logError) })
	}
}
