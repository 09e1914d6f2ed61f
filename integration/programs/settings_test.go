package programs

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestEverySettingTakesEffect starts a store in every way, with a file that sets every key of the table. Unless the
// start says that a key has no effect, the servers must have its value, and must listen at its address and print it.
func TestEverySettingTakesEffect(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, way := range []string{"ozone server a", "ozone server a b", "ozone local run", "om; datanode; s3g"} {
		t.Run(way, func(t *testing.T) {
			dir := t.TempDir()
			values := writeEverySetting(t, dir)
			output := startWithSettings(t, dir, strings.Split(way, ";"))
			shown := map[string]map[string]string{}
			for _, pages := range []string{"ozone.om.http-address", "ozone.s3g.webadmin.http-address",
				"hdds.datanode.http-address"} {
				if !strings.Contains(output, pages+" has no effect") {
					shown[pages] = shownSettings(t, values[pages], values["ozone.admin.key.file"])
				}
			}
			for _, k := range conf.Keys() {
				want := values[k.Name]
				if strings.Contains(output, " "+k.Name+" has no effect") {
					continue
				}
				if !isRead(k.Name, !strings.HasPrefix(way, "ozone")) {
					t.Errorf("no server reads %s, and the start does not say so", k.Name)
				}
				if isListener(k) && k.Name != "mini.backup.address" { // which is open only during a restore
					if !accepts(want) {
						t.Errorf("%s: the store does not listen at %s:\n%s", k.Name, want, output)
					}
					if other := strings.Replace(want, ".1:", ".2:", 1); accepts(other) {
						t.Errorf("%s: the store listens at %s, want only %s", k.Name, other, want)
					}
					if !strings.Contains(output, want) {
						t.Errorf("%s: want the address %s in:\n%s", k.Name, want, output)
					}
					continue
				}
				for pages, settings := range shown {
					if got := settings[k.Name]; got != want && got != "******" {
						t.Errorf("%s is %q at %s, want %q", k.Name, got, pages, want)
					}
				}
			}
		})
	}
}

func isListener(k conf.Key) bool {
	return k.Kind == conf.KindAddress || k.Name == "mini.s3g.console.address"
}

func accepts(address string) bool {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	return err == nil && conn.Close() == nil
}

// isRead reports whether the code of the servers names a key. The main packages count only for the separate programs.
func isRead(key string, separate bool) bool {
	grep := exec.Command("git", "-C", "../..", "grep", "-qE", `"`+key+`\.?"`, "--",
		"om/*.go", "datanode/*.go", "s3g/*.go", "backup/*.go", "internal/*.go", "standalone/*.go",
		":!*_test.go", ":!internal/conf/settings.go", ":!standalone/settings.go")
	if separate {
		grep.Args = append(grep.Args, "cmd/*/main.go")
	}
	return grep.Run() == nil
}

// writeEverySetting writes a configuration file, and returns its values. Most are the defaults of the table, which
// reveal a way to start that imposes other ones.
func writeEverySetting(t *testing.T, dir string) map[string]string {
	ports := harness.Ports(t, 20)
	values := map[string]string{
		"ozone.security.enabled": "true", "ozone.server.default.replication": "1", "hdds.container.ipc.port": "0",
		"ozone.metadata.dirs": dir + "/metadata", "hdds.datanode.dir": dir + "/blocks",
		"ozone.admin.key.file": dir + "/admin.key", "ozone.om.s3.secret.key.file": dir + "/secret.key",
		"mini.s3g.root.access.key": harness.RootUser, "mini.s3g.root.secret.key": harness.RootPassword,
		"ozone.s3g.sse.keys": "k:" + strings.Repeat("A", 43) + "=",
	}
	values["mini.s3g.tls.cert.file"], values["mini.s3g.tls.key.file"] = certificate(t)
	for _, name := range []string{"admin.key", "secret.key"} {
		_, _, err := keyfile.LoadOrCreate(filepath.Join(dir, name))
		check(t, err)
	}
	file := []byte("<configuration>")
	for _, k := range conf.Keys() {
		if isListener(k) {
			values[k.Name], ports = fmt.Sprint("127.0.0.1:", ports[0]), ports[1:]
		} else if values[k.Name] == "" {
			values[k.Name] = k.Default
		}
		file = fmt.Appendf(file, "<property><name>%s</name><value>%s</value></property>", k.Name, values[k.Name])
	}
	check(t, os.WriteFile(filepath.Join(dir, conf.SiteFile), append(file, "</configuration>"...), 0o600))
	return values
}

// startWithSettings runs the commands in dir until the test ends, and returns what they print until they have started.
func startWithSettings(t *testing.T, dir string, commands []string) (output string) {
	for _, command := range commands {
		args := append(strings.Fields(command), "--conf", dir)
		p := harness.ProcessFor(t, filepath.Join(harness.Programs(t), args[0]), args[1:]...)
		p.Home = dir
		check(t, p.Start())
		// With several disks, om logs its own start first, with the further field "server".
		started := regexp.MustCompile(`(?m)^{"level":"info","program":"\w+","time":"[^"]+","message":"started"`)
		testenv.Eventually(t, command+" has started", func() bool { return started.MatchString(p.Log()) })
		output += p.Log()
	}
	return output
}

// shownSettings returns the values on the page /conf of a server.
func shownSettings(t *testing.T, address, keyFile string) map[string]string {
	key, err := adminkey.Read(keyFile)
	check(t, err)
	resp, err := http.Get("http://any:" + adminkey.PagesToken(key) + "@" + address + "/conf")
	check(t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	check(t, err)
	properties, err := conf.ParseXML(page)
	check(t, err)
	values := map[string]string{}
	for _, p := range properties {
		values[p.Name] = p.Value
	}
	return values
}
