package standalone

import (
	"context"
	"os/exec"
	"testing"
)

// Such an om would get an empty directory, which could take the place of the one with the metadata.
func TestStoppingServerStartsNoOM(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	cmd := exec.Command("true")
	c := newCluster(Options{Host: Host{LaunchOM: OMCommand(func() *exec.Cmd { return cmd })}})
	_, err := c.launchOM(ctx, c.opts.Conf, 0)
	if err == nil {
		t.Error("got no error, want one")
	} else if cmd.Process != nil {
		t.Errorf("the process was started, and the error is %v", err)
	}
}
