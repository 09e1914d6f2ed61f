package standalone

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/om"
)

func TestSeparateServersAreNotOpenToTheNetworkByDefault(t *testing.T) {
	const here, everywhere = "127.0.0.1:0", "0.0.0.0:0"
	type settings = map[string]string
	for _, test := range []struct {
		program   daemon.Program
		settings  settings
		wantStart bool
	}{
		{om.Program(), nil, true},
		{om.Program(), settings{"ozone.om.address": everywhere}, false},
		{om.Program(), settings{"ozone.om.http-address": everywhere}, false},
		{datanode.Program(), nil, false},
		{datanode.Program(), settings{"ozone.security.enabled": "false"}, true},
		{gateway.Program(), nil, true},
		{gateway.Program(), settings{"ozone.s3g.http-address": everywhere}, false},
		{gateway.Program(), settings{"mini.s3g.console.address": everywhere}, false},
		{gateway.Program(), settings{"mini.s3g.tls.cert.file": "a", "mini.s3g.tls.key.file": "b"}, false},
		{gateway.Program(), settings{"mini.backup.to": "backup", "mini.backup.password": "a-long-password"}, false},
	} {
		dir := t.TempDir()
		all := settings{
			"ozone.om.address": here, "ozone.om.http-address": here, "hdds.datanode.http-address": here,
			"ozone.s3g.http-address": here, "ozone.s3g.webadmin.http-address": here, "hdds.container.ipc.port": "0",
			"ozone.metadata.dirs": dir, "hdds.datanode.dir": dir, "mini.datanode.dir.slots": "true",
		}
		maps.Copy(all, test.settings)
		name := fmt.Sprint(test.program.Name, " with ", test.settings)
		server, err := test.program.Open(t.Context(), set(t, all), nil, zerolog.Nop())
		if err == nil {
			err = server.Close()
		}
		if test.wantStart {
			if err != nil {
				t.Errorf("%s: got %v, want a start", name, err)
			}
			continue
		}
		if want := "ozone.security.enabled=false"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want an error with %q", name, err, want)
		}
		if files, _ := os.ReadDir(dir); len(files) > 0 {
			t.Errorf("%s: got the files %v, want none", name, files)
		}
	}
}
