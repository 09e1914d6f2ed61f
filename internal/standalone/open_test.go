package standalone

import (
	"context"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// The status warns of a store that is open to other machines by default, and not of one whose owner has chosen this.
func TestOpenMode(t *testing.T) {
	for setting, want := range map[string]bool{"": true, "false": false} {
		settings := map[string]string{"ozone.om.address": "0.0.0.0:0"}
		if setting != "" {
			settings["ozone.security.enabled"] = setting
		}
		c := start(t, Options{Ephemeral: true, Conf: set(t, settings)})
		await(t, "the status is right", func(ctx context.Context) (any, bool) {
			status, err := c.Client().Status(ctx)
			warned := slices.ContainsFunc(status.Problems, func(p client.Problem) bool { return p.Title == "Anyone can use this store" })
			return status.Problems, err == nil && warned == want
		})
	}
}
