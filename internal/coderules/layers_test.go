package coderules

import (
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/mini-ozone/mini-ozone/"

// rule means that packages under from must not import packages under to, except the package in
// whose folder they are, as a test helper does. Unless direct is set, this includes indirect
// imports.
type rule struct {
	from, to []string
	direct   bool
	why      string
}

var rules = []rule{
	{from: []string{"om"}, to: []string{"datanode", "client", "s3g"},
		why: "om never dials: orders ride back on heartbeat responses"},
	{from: []string{"client"}, to: []string{"om", "datanode", "s3g"},
		why: "the client knows servers through its three interfaces"},
	{from: []string{"datanode"}, to: []string{"om", "s3g"},
		why: "a datanode knows om as an interface"},
	{from: []string{"s3g"}, to: []string{"om", "datanode"},
		why: "the gateway knows three store interfaces"},
	{from: []string{"s3g"}, to: []string{"proto"}, direct: true,
		why: "the gateway's types are the client's plain structs"},
	{from: []string{"om", "datanode", "client", "s3g", "conf", "internal", "proto", "ozonetest"}, to: []string{"cmd"},
		why: "a main package is not a library"},
	{from: []string{"om", "datanode", "client", "s3g", "conf", "proto", "internal/localcluster"}, to: []string{"internal/cli"},
		why: "the command line is the top layer: servers and clusters work without it"},
	{from: []string{"om/fleet"}, to: []string{"om/membership", "om/blocks", "om/repair", "om/lifecycle", "om/events", "om/secrets", "om/raftnode"},
		why: "the other parts of om build on the fleet"},
	{from: []string{"om/blocks"}, to: []string{"om/repair", "om/membership", "om/lifecycle", "om/events"}, why: "om's parts are joined by om alone"},
	{from: []string{"om/repair"}, to: []string{"om/blocks", "om/membership", "om/lifecycle", "om/events"}, why: "om's parts are joined by om alone"},
	{from: []string{"om/membership", "om/history", "om/lifecycle", "om/events", "om/secrets"}, to: []string{"om/fleet", "om/blocks", "om/repair"}, why: "om's parts are joined by om alone"},
	{from: []string{"s3g/request", "s3g/storage"}, to: []string{"s3g/access", "s3g/encryption", "s3g/buckets", "s3g/objects", "s3g/consoleapi"},
		why: "requests and the store know no permissions"},
	{from: []string{"s3g/access"}, to: []string{"s3g/encryption", "s3g/buckets", "s3g/objects", "s3g/consoleapi"},
		why: "operations ask for permissions, which know no operations"},
	{from: []string{"s3g/encryption"}, to: []string{"s3g/buckets", "s3g/objects", "s3g/consoleapi"}, why: "operations use the encryption"},
	{from: []string{"s3g/buckets"}, to: []string{"s3g/objects", "s3g/consoleapi"}, why: "objects are in buckets"},
	{from: []string{"s3g/objects"}, to: []string{"s3g/consoleapi", "s3g/history", "s3g/console", "s3g/loadchart"},
		direct: true, why: "GET and PUT need no optional parts"},
	{from: []string{"internal/minio/admin", "internal/minio/api", "internal/minio/policy", "internal/migrate"},
		to: []string{"om", "datanode", "internal/cli"}, why: "they are parts of the gateway"},
	// The lowest layer imports no packages of this module.
	{from: []string{"conf", "datanode/vfs", "s3g/s3err", "internal/version", "internal/system/dirlock", "internal/crc32c"}, to: []string{""},
		why: "the lowest layer imports nothing of ours"},
	{from: []string{"s3g/sigv4", "s3g/s3xml"}, to: []string{"om", "datanode", "client", "conf", "internal", "proto", "s3g/payload"},
		why: "parsers of S3's formats know only its errors"},
	{from: []string{"proto"}, to: []string{"om", "datanode", "client", "s3g", "conf", "internal"},
		why: "messages know only messages"},
	{from: []string{"internal/ozerr", "internal/daemon", "internal/rpc"}, to: []string{"om", "datanode", "client", "s3g"},
		why: "shells and transport know no server"},
}

// optionalParts has the folder of each optional part, and the only files outside of optional parts that import it.
// docs/design.md has the same list.
var optionalParts = map[string][]string{
	"internal/minio":   {"s3g/optional.go", "cmd/ozone/main.go", "internal/cli/root/root.go"},
	"internal/migrate": {"s3g/optional.go", "s3g/routes.go", "s3g/config.go", "internal/cli/s3/import"},
	"s3g/website":      {"s3g/optional.go", "s3g/routes.go"},
	"s3g/veeam":        {"s3g/optional.go"},
	"s3g/accesslog":    {"s3g/optional.go"},
}

func TestOptionalParts(t *testing.T) {
	folders := slices.Collect(maps.Keys(optionalParts))
	for folder, contacts := range optionalParts {
		grep := exec.CommandContext(t.Context(), "git", "grep", "-lF", `"`+module+folder, "--", "*.go", ":!*_test.go")
		grep.Dir = "../.."
		out, err := grep.Output()
		if err != nil {
			t.Fatalf("%s: %v", grep, err)
		}
		for _, file := range strings.Fields(string(out)) {
			isContact := slices.ContainsFunc(contacts, func(start string) bool { return strings.HasPrefix(file, start) })
			if !isContact && !under(file, folders) {
				t.Errorf("%s must not import %s: only %v know this optional part", file, folder, contacts)
			}
		}
	}
}

// under reports whether the package path (without the module) is dir or below it.
func under(pkg string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return dir == "" || pkg == dir || strings.HasPrefix(pkg, dir+"/")
	})
}

func TestLayers(t *testing.T) {
	const format = "{{.ImportPath}};{{join .Imports \",\"}};{{join .Deps \",\"}}"
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", format, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	packages := 0
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSpace(line), ";")
		pkg, ours := strings.CutPrefix(f[0], module)
		if !ours {
			continue
		}
		packages++
		for _, r := range rules {
			if !under(pkg, r.from) {
				continue
			}
			reached := f[2]
			if r.direct {
				reached = f[1]
			}
			for _, dep := range strings.Split(reached, ",") {
				if dep, ours := strings.CutPrefix(dep, module); ours && !under(pkg, []string{dep}) && under(dep, r.to) {
					t.Errorf("%s must not reach %s: %s", pkg, dep, r.why)
				}
			}
		}
	}
	if packages < 10 {
		t.Errorf("only %d packages were seen", packages)
	}
}
