package conf

import (
	"errors"
	"fmt"
)

// checkConflicts returns an error for settings that are valid on their own, but contradict each other.
// Each server checks the settings that only it uses.
func (c *Config) checkConflicts() error {
	var errs []error
	conflict := func(key, other, why string) {
		a, _ := c.raw(mustFind(key))
		b, _ := c.raw(mustFind(other))
		errs = append(errs, fmt.Errorf("%s = %s and %s = %s cannot work together: %s", key, a, other, b, why))
	}
	if c.Duration("ozone.scm.stale.node.interval") < 2*c.Duration("hdds.heartbeat.interval") {
		conflict("hdds.heartbeat.interval", "ozone.scm.stale.node.interval",
			"a datanode would be stale between two heartbeats; make the second at least twice the first")
	}
	if c.Duration("ozone.scm.dead.node.interval") < c.Duration("ozone.scm.stale.node.interval") {
		conflict("ozone.scm.dead.node.interval", "ozone.scm.stale.node.interval",
			"a datanode is stale before it is dead")
	}
	if c.Size("ozone.scm.container.size") < c.Size("ozone.scm.block.size") {
		conflict("ozone.scm.container.size", "ozone.scm.block.size", "a container must have space for a block")
	}
	if c.Int("hdds.datanode.disk.check.io.failures.tolerated") >= c.Int("hdds.datanode.disk.check.io.test.count") {
		conflict("hdds.datanode.disk.check.io.failures.tolerated", "hdds.datanode.disk.check.io.test.count",
			"no disk would ever fail; tolerate fewer failures than there are checks")
	}
	return errors.Join(errs...)
}
