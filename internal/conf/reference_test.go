package conf

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// update writes the page: go test ./internal/conf -run TestReference -update
var update = flag.Bool("update", false, "write docs/reference/configuration.md")

const referencePage = "../../docs/reference/configuration.md"

const referenceHead = `# Configuration

Keys have the same names as in Apache Ozone. Keys that Ozone does not have begin with ` + "`mini.`" + `. If a key is set in several ways, the first of these wins:

1. a flag, such as ` + "`--address`" + `
2. an argument of any program: ` + "`-D ozone.om.address=om.example.com`" + `
3. an environment variable: ` + "`OZONE-SITE.XML_ozone.om.address=om.example.com`" + `
4. ` + "`ozone-site.xml`" + ` in the directory ` + "`OZONE_CONF_DIR`" + `, or the file given with ` + "`--conf`" + `. ` + "`ozone genconf DIR`" + ` writes a template
5. [MinIO's variables](../guides/minio.md#environment-variables), for ` + "`ozone server`" + `

The ways to start differ only in their defaults. ` + "`ozone server`" + ` and ` + "`ozone local run`" + ` listen on 127.0.0.1 and log less, but ` + "`ozone server`" + ` has secure mode, and S3 at port 9000 of all interfaces.

` + "`ozone getconf`" + ` shows the values from sources 2 to 4, or else the defaults below. Servers read the configuration when they start, and refuse invalid values and unknown keys that begin with ` + "`mini.`" + `. They warn about other unknown keys, and about keys that have no effect. A name that another value refers to, as in ` + "`${NAME}`" + `, does not count as unknown.

Sizes are written as ` + "`4096`, `512KB`, `4MB`" + `, times as ` + "`500ms`, `30s`, `7d`" + `, lists with commas. [Files, secrets and folders](input.md) has the spellings of switches, folders and references.

The [unstable settings](#unstable-settings) at the end are for tuning and tests. All others keep their meaning, unless the changelog gives [an upgrade step](../guides/upgrade.md#what-a-version-promises).

## The most important settings
| to | set |
|---|---|
| require sign-in | ` + "`ozone.security.enabled=true`" + ` |
| choose the administrator | ` + "`mini.s3g.root.access.key` and `mini.s3g.root.secret.key`" + ` |
| choose where the metadata server stores the metadata | ` + "`ozone.metadata.dirs`" + ` |
| choose the disks of a datanode | ` + "`hdds.datanode.dir`" + ` |
| tell all servers where the metadata server is | ` + "`ozone.om.address`" + `, or [the settings of three metadata servers](../guides/operate.md#2-configure-the-machines) |
| choose the number of copies | ` + "`ozone.server.default.replication`" + ` |
| change the address of S3 | ` + "`ozone.s3g.http-address`" + ` |
| use [HTTPS](../guides/https.md) | ` + "`mini.s3g.tls.cert.file` and `mini.s3g.tls.key.file`" + ` |
| accept host names such as bucket1.s3.example.com | ` + "`ozone.s3g.domain.name=s3.example.com`" + ` |
| use a [reverse proxy](../guides/proxies.md) | ` + "`mini.s3g.proxies.trusted`" + ` |

## Other environment variables
Some keys also have a variable with a short name, which the tables below give. These variables have no key:

| variable | effect |
|---|---|
| ` + "`OZONE_ADMIN_KEY`" + ` | the shared secret of [a cluster](../tutorials/cluster.md) of ` + "`ozone server`" + ` |
| ` + "`OTEL_EXPORTER_OTLP_ENDPOINT`, `…_HEADERS`, `…_TIMEOUT`, `…_PROTOCOL`" + ` | the collector of [traces](../guides/monitoring.md#traces-and-profiles). The protocol must be ` + "`http/protobuf`" + `. Names such as ` + "`OTEL_EXPORTER_OTLP_TRACES_ENDPOINT`" + ` win |
| ` + "`OTEL_SDK_DISABLED=true`, `OTEL_TRACES_EXPORTER=none`" + ` | either turns traces off |
| ` + "`GOMAXPROCS`, `GOMEMLIMIT`" + ` | Go's limits for threads and memory, in place of those that a server chooses |
| ` + "`AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_SESSION_TOKEN`" + ` | the keys for the bucket of a [backup](../guides/backup.md) whose address has none |
| ` + "`HTTP_PROXY`, `HTTPS_PROXY`, `NO_PROXY`" + ` | the proxy for requests to other S3 stores, as in replication |
| ` + "`HOME`" + ` | the folder that holds ` + "`.ozone`" + ` and ` + "`.minio/certs`" + ` |
| ` + "`HADOOP_USER_NAME`, `USER`" + ` | the user of commands such as ` + "`ozone sh`" + `. The first overrides the login name, and the second stands in for a missing one |
`

// sections are the sections of the page with the prefixes of their keys. A key is in the first section
// that matches.
var sections = []struct {
	title    string
	prefixes []string
}{
	{"S3 gateway", []string{"ozone.s3g.", "mini.s3g."}},
	{"Datanodes", []string{"hdds.datanode.", "hdds.container.", "mini.datanode.", "hdds.heartbeat."}},
	{"om", []string{"ozone.om.", "mini.om.", "ozone.scm.", "hdds.scm.", "ozone.lifecycle.", "ozone.key.", "ozone.block.", "ozone.replication", "ozone.server.", "ozone.metadata.", "net.topology."}},
	{"All servers", []string{""}},
}

// docs/reference/configuration.md is generated from the table of keys.
func TestReference(t *testing.T) {
	page := referenceText()
	if *update {
		if err := os.WriteFile(referencePage, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(referencePage); err != nil {
		t.Errorf("%v: run go test ./internal/conf -run TestReference -update", err)
	} else if !bytes.Equal(got, page) {
		t.Error("docs/reference/configuration.md is out of date: run go test ./internal/conf -run TestReference -update")
	}
}

// TestSettingsInDocuments checks that the settings in documents exist.
func TestSettingsInDocuments(t *testing.T) {
	var pages []string
	for _, pattern := range []string{"../../*.md", "../../docs/*.md", "../../docs/*/[a-z]*.md", // without the dated decisions
		"../../compose/*.md", "../../release/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatalf("%s: got %v, want no error", pattern, err)
		}
		if len(found) == 0 {
			t.Fatalf("%s matches no page, want at least one", pattern)
		}
		pages = append(pages, found...)
	}
	setting := regexp.MustCompile("`(?:-D )?((?:ozone|hdds|mini)\\.[a-z0-9.-]+)[`=]|(?m:^| -D '?)((?:ozone|hdds|mini)\\.[a-z0-9.-]+)=")
	checked := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range setting.FindAllStringSubmatch(string(text), -1) {
			checked++
			if _, known := find(m[1] + m[2]); !known {
				t.Errorf("%s: there is no setting %s", page, m[1]+m[2])
			}
		}
	}
	if checked < 200 {
		t.Errorf("only %d settings were found", checked)
	}
}

func referenceText() []byte {
	rows := make([]strings.Builder, len(sections))
	var unstable strings.Builder
	for _, k := range Keys() {
		if k.Unstable {
			writeRow(&unstable, k)
			continue
		}
		for i, s := range sections {
			if hasPrefix(k.Name, s.prefixes) {
				writeRow(&rows[i], k)
				break
			}
		}
	}
	var page bytes.Buffer
	page.WriteString(referenceHead)
	for i, s := range sections {
		fmt.Fprintf(&page, "\n## %s\n| key | default | |\n|---|---|---|\n%s", s.title, rows[i].String())
	}
	fmt.Fprintf(&page, "\n## Unstable settings\n%s\n\n| key | default | |\n|---|---|---|\n%s",
		"They tune how the servers work inside. Any release may change their defaults or meaning, or remove them. "+
			"The changelog says so.", unstable.String())
	return page.Bytes()
}

func hasPrefix(name string, prefixes []string) bool {
	for _, p := range prefixes {
		if strings.HasPrefix(name, p) {
			return true
		}
	}
	return false
}

func writeRow(w *strings.Builder, k Key) {
	value, doc := "", strings.ReplaceAll(k.Doc, "|", `\|`)
	if k.Default != "" {
		value = "`" + k.Default + "`"
	}
	if slices.ContainsFunc(k.OneOf, func(value string) bool { return !strings.Contains(k.Doc, value) }) {
		doc += " Values: " + strings.Join(k.OneOf, ", ") + "."
	}
	if k.Env != "" {
		doc += " Also the variable `" + k.Env + "`."
	}
	fmt.Fprintf(w, "| `%s` | %s | %s |\n", k.Name, value, doc)
}
