package standalone

import (
	"context"
	"os/exec"
	"testing"

	"github.com/rs/zerolog"
)

// Such an om would get an empty directory, which could take the place of the one with the metadata.
func TestStoppingServerStartsNoOM(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	cmd := exec.Command("true")
	err := superviseOM(ctx, cmd, zerolog.Nop(), func(context.Context) error { return nil })
	if err == nil || cmd.Process != nil {
		t.Errorf("the process was started: %v", err)
	}
}
