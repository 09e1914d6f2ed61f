package coderules

import (
	"maps"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/mini-ozone/mini-ozone/"

// layers lists the top folders from the bottom up. A package may import only its own top folder and those of lower
// layers. So product code in internal imports no server.
var layers = [][]string{
	{"proto"},
	{"internal"},
	{"om"},
	{"datanode", "s3g"},
	{"backup"},
	{"standalone"},
	{"ozonetest"},
	{"cmd", "integration", "release"},
}

// rule says that the packages in and below from must not import the packages named in to. A name that ends in "/..."
// includes the packages below it. Unless direct is set, indirect imports count too.
type rule struct {
	from, to []string
	except   []string // packages that may be imported all the same
	direct   bool
	why      string
}

var rules = []rule{
	{from: []string{"datanode", "s3g"}, to: []string{"om/..."}, why: "these servers know om only as an interface"},
	{from: []string{"om", "internal"}, to: []string{"internal/client/..."},
		why: "only the servers above om use the client"},
	{from: []string{"s3g"}, to: []string{"proto/..."}, direct: true,
		why: "the gateway's types are the client's plain structs"},
	{from: []string{"om/fleet"}, to: []string{"om/membership", "om/blocks", "om/repair", "om/lifecycle", "om/events", "om/secrets", "om/raftnode"},
		why: "the other parts of om build on the fleet"},
	{from: []string{"om/check"}, to: []string{"om/...", "internal/client/...", "datanode/...", "internal/crc32c", "internal/s3rules/...", "internal/ombackup"},
		why: "the check shares no code with what it checks"},
	{from: []string{"om/repair/planner", "om/repair/evaluation"}, to: []string{"om/table", "om/state", "om/raftnode", "internal/ticks"},
		direct: true, why: "the planner of repairs is a function of values"},
	{from: []string{"om/undoplan"}, to: []string{"om/..."}, why: "the planner of an undo knows no tables"},
	{from: []string{"om/blocks"}, to: []string{"om/repair/...", "om/membership", "om/lifecycle", "om/events"}, why: "om's parts are joined by om alone"},
	{from: []string{"om/repair"}, to: []string{"om/blocks", "om/membership", "om/lifecycle", "om/events"}, why: "om's parts are joined by om alone"},
	{from: []string{"om/membership", "om/history", "om/lifecycle", "om/events", "om/secrets"}, to: []string{"om/fleet", "om/blocks", "om/repair/..."}, why: "om's parts are joined by om alone"},
	{from: []string{"s3g/request", "s3g/storage"}, to: []string{"s3g/access", "s3g/encryption", "s3g/buckets", "s3g/objects", "s3g/console/..."},
		why: "requests and the store know no permissions"},
	{from: []string{"s3g/access"}, to: []string{"s3g/encryption", "s3g/buckets", "s3g/objects", "s3g/console/..."},
		why: "operations ask for permissions, which know no operations"},
	{from: []string{"s3g/encryption"}, to: []string{"s3g/buckets", "s3g/objects", "s3g/console/..."}, why: "operations use the encryption"},
	{from: []string{"s3g/buckets"}, to: []string{"s3g/objects", "s3g/console/..."}, why: "objects are in buckets"},
	{from: []string{"s3g/objects"}, to: []string{"s3g/history", "s3g/console/..."},
		direct: true, why: "GET and PUT need no optional parts"},
	{from: []string{"internal/usertext", "internal/system/fileid", "s3g/s3err", "internal/version", "internal/system/dirlock", "internal/crc32c", "internal/diskspace"}, to: []string{"..."},
		why: "the lowest packages import nothing of ours"},
	{from: []string{"internal/conf", "internal/datafolder"}, to: []string{"..."},
		except: []string{"internal/usertext", "internal/datafolder"}, why: "settings and folders are read before anything else exists"},
	{from: []string{"datanode/vfs"}, to: []string{"..."}, except: []string{"internal/system/fileid", "internal/system/statfs", "internal/system/uncached"},
		why: "the file system needs only system calls"},
	{from: []string{"s3g/sigv4", "s3g/s3xml"}, to: []string{"internal/...", "proto/...", "s3g/payload/..."},
		why: "parsers of S3's formats know only its errors"},
}

// optionalParts has the folder of each optional part, and the only files outside of optional parts that import it.
// docs/design.md has the same list.
var optionalParts = map[string][]string{
	"backup":                    {"cmd/s3g/main.go", "standalone/"},
	"cmd/ozone/internal/backup": {"cmd/ozone/internal/root/root.go"},
	"cmd/ozone/internal/minio":  {"cmd/ozone/main.go", "cmd/ozone/internal/root/root.go"},
	"s3g/minio":                 {"s3g/optional.go"},
	"s3g/migrate":               {"s3g/optional.go", "s3g/routes.go", "s3g/config.go", "cmd/ozone/internal/s3/import", "cmd/ozone/internal/server/minio_volume"},
	"s3g/website":               {"s3g/optional.go", "s3g/routes.go"},
	"s3g/replication":           {"s3g/optional.go", "cmd/ozone/internal/s3/replicate"},
	"s3g/s3client":              nil,
	"s3g/veeam":                 {"s3g/optional.go"},
	"s3g/accesslog":             {"s3g/optional.go"},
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
		for file := range strings.FieldsSeq(string(out)) {
			isContact := slices.ContainsFunc(contacts, func(start string) bool { return strings.HasPrefix(file, start) })
			if !isContact && !under(file, folders) {
				t.Errorf("%s must not import %s: only %v know this optional part", file, folder, contacts)
			}
		}
	}
}

// under reports whether the path, which is relative to the module, is one of dirs or below it.
func under(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") })
}

// named reports whether one of the patterns of a rule includes the package.
func named(pkg string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		dir, isTree := strings.CutSuffix(pattern, "/...")
		return pattern == "..." || pkg == pattern || (isTree && under(pkg, []string{dir}))
	})
}

// imports are the packages of this module that a package imports, directly and in all.
type imports struct{ direct, all []string }

func listImports(t *testing.T) map[string]imports {
	const format = `{{.ImportPath}};{{join .Imports ","}};{{join .Deps ","}}`
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", format, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	ours := func(list string) (paths []string) {
		for path := range strings.SplitSeq(list, ",") {
			if path, ok := strings.CutPrefix(path, module); ok {
				paths = append(paths, path)
			}
		}
		return paths
	}
	packages := map[string]imports{}
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSpace(line), ";")
		for _, pkg := range ours(f[0]) {
			packages[pkg] = imports{direct: ours(f[1]), all: ours(f[2])}
		}
	}
	if len(packages) < 10 {
		t.Fatalf("only %d packages were seen", len(packages))
	}
	return packages
}

func TestLayers(t *testing.T) {
	layerOf := func(pkg string) (folder string, layer int) {
		for folder = pkg; folder != "."; folder = path.Dir(folder) {
			layer = slices.IndexFunc(layers, func(folders []string) bool { return slices.Contains(folders, folder) })
			if layer >= 0 {
				return folder, layer
			}
		}
		t.Fatalf("the package %s is in no layer", pkg)
		return "", 0
	}
	for pkg, imported := range listImports(t) {
		folder, layer := layerOf(pkg)
		for _, dep := range imported.direct {
			if depFolder, depLayer := layerOf(dep); depFolder != folder && depLayer >= layer {
				t.Errorf("%s must not import %s, which is not in a lower layer", pkg, dep)
			}
		}
	}
}

func TestImportRules(t *testing.T) {
	for pkg, imported := range listImports(t) {
		for _, r := range rules {
			if !under(pkg, r.from) {
				continue
			}
			reached := imported.all
			if r.direct {
				reached = imported.direct
			}
			for _, dep := range reached {
				if under(pkg, []string{"internal/client"}) && under(dep, []string{"internal/client"}) {
					continue // the parts of the client are one unit
				}
				// A test helper may import the package in whose folder it is.
				if named(dep, r.to) && !slices.Contains(r.except, dep) && !under(pkg, []string{dep}) {
					t.Errorf("%s must not reach %s: %s", pkg, dep, r.why)
				}
			}
		}
	}
}
