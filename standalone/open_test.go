package standalone

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
)

// The status warns of a store that is open to other machines by default, and not of one whose owner has chosen this.
func TestOpenMode(t *testing.T) {
	for setting, words := range map[string]string{"true": "Set ozone.security.enabled to true", "false": "set it to false"} {
		m := newMachineWithOneFolder(t, Options{Conf: set(t, map[string]string{"ozone.om.address": "0.0.0.0:0"})})
		m.follow(advice.Quotes{"open-mode": words}, func() { m.restartWith("ozone.security.enabled", setting) })
	}
}
