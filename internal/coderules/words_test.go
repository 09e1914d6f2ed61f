package coderules

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestWords rejects words that have led to unclear names, comments and messages in this
// repository. Describe what a thing does, and use the standard term.
func TestWords(t *testing.T) {
	words := regexp.MustCompile(`(?i)\b(told|tells|nobody|somebody|whoever|strangers?|couriers?|tombs?|` +
		// Users own things. Blocks have references.
		`owner rows?|block owners?|own(s?|ers? of) (a|the|its|their) blocks?|blocks? (is |are )?owned|owned blocks?)\b`)
	root := filepath.Join("..", "..")
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z", "--",
		":!*.pb.go", ":!*/testdata/*", ":!internal/coderules/words_test.go").Output()
	if err != nil {
		t.Skipf("not a git clone: %v", err)
	}
	files := strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00")
	if len(files) < 100 {
		t.Errorf("only %d files were checked", len(files))
	}
	for _, name := range files {
		if info, err := os.Stat(filepath.Join(root, name)); err == nil && info.IsDir() { // a link to a folder
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if os.IsNotExist(err) || bytes.IndexByte(text, 0) >= 0 { // deleted, or not text
			continue
		}
		if err != nil {
			t.Error(err)
			continue
		}
		// The identifier of the standard library is not a word.
		text = bytes.ReplaceAll(text, []byte("http.NoBody"), nil)
		for i, line := range bytes.Split(text, []byte("\n")) {
			if word := words.Find(line); word != nil {
				t.Errorf("%s:%d: avoid the word %q", name, i+1, word)
			}
		}
	}
}

// phrase is an expression that must not come back in a folder, because the project has another one for
// the same thing (docs/design.md, "Words").
type phrase struct {
	dirs    []string
	wrong   *regexp.Regexp
	instead string
}

var phrases = []phrase{
	{[]string{"om", "client", "datanode"}, regexp.MustCompile(`"IN_SERVICE"`), "ompb.InService"},
	{[]string{"om", "client", "datanode", "internal/cli"}, regexp.MustCompile(`"(ONE|THREE)"`), "a constant of ompb or client"},
	{[]string{"om", "client"}, regexp.MustCompile(`uint32\(dnpb\.ContainerState`), "dnpb.ContainerState"},
	{[]string{"om", "client", "datanode", "internal"}, regexp.MustCompile(`ompb\.Request\{\s*Op:`), "ompb.New"},
	{[]string{"om"}, regexp.MustCompile(`(?i)replicated ?version`), "imported version"},
	{[]string{"s3g", "client"}, regexp.MustCompile(`IsReplica\b|\bReplica +bool`), "an imported version"},
	{[]string{"client", "datanode"}, regexp.MustCompile(`(?i)\bseal`), "truncate, digests or checksum"},
	{[]string{"s3g"}, regexp.MustCompile(`type Lookup\b`), "a cache; a lookup reads an object or a bucket"},
	{[]string{"om"}, regexp.MustCompile(`(?i)type \w*comparison`), "a check"},
	{[]string{"datanode"}, regexp.MustCompile(`(?i)[^.]volume`), "a disk; volumes contain buckets"},
	{[]string{"om", "client", "datanode", "s3g", "proto", "internal/rpc", "internal/minio", "internal/migrate"},
		// "To answer" is the verb.
		regexp.MustCompile(`(?m)[rR]epl(y\b|ies)|[a-z]Answers?\b|\banswers? (:?=|struct)|` +
			`//.*\b([Aa]n|[Tt]he|its|their|in|no|first|stored) answers?\b`), "a response"},
	{[]string{"datanode", "om/repair", "om/fleet"}, regexp.MustCompile(`(?i)generation`),
		"an epoch; versions have generations"},
	{[]string{"om"}, regexp.MustCompile(`\brepl\b|(?i)replicator`), "the repair.Manager"},
	{[]string{"datanode"}, regexp.MustCompile(`type Leader interface`), "client.Submitter"},
	{[]string{"datanode", "om/repair", "om/fleet", "client/dnclient"}, regexp.MustCompile(`(\bpart|Part)s?([^a-z]|$)`),
		"a shard; uploads have parts"},
	{[]string{"client", "om", "s3g", "internal"}, regexp.MustCompile(`(?i)(data|parity) ?parts?\b`), "a shard"},
	{[]string{"datanode", "client"}, regexp.MustCompile(`\.owner\(|owner (:=|\*commonpb)`), "the home of a block"},
}

// TestPhrases checks the product code. Tests may use the plain values.
func TestPhrases(t *testing.T) {
	for _, p := range phrases {
		files := 0
		for _, dir := range p.dirs {
			err := filepath.WalkDir(filepath.Join("..", "..", dir), func(name string, _ fs.DirEntry, err error) error {
				if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
					return err
				}
				files++
				text, err := os.ReadFile(name)
				if found := p.wrong.Find(text); found != nil {
					t.Errorf("%s: %s is %s here", name, found, p.instead)
				}
				return err
			})
			if err != nil {
				t.Error(err)
			}
		}
		if files < 10 {
			t.Errorf("only %d files were checked for %s", files, p.wrong)
		}
	}
}

// restricted is a word with one meaning in om (docs/design.md, "Words"). In packages that do not deal with that
// meaning, the word must be qualified.
type restricted struct {
	packages string // directories in om
	word     string
	allowed  string // expressions that contain the word; "": none
	instead  string
}

const qualifiedKey = `(?i:(access|admin|secret|token|encryption|data|row)[ _.]?key)`

var restrictedWords = []restricted{
	{"blocks fleet membership repair table", `(?i)snapshot`, `(?i:raft snapshot)|Snapshots|SnapshotInfo|"snapshots"`,
		"raft snapshot or export"},
	// Exported names, and then comments and messages.
	{"blocks fleet membership raftnode secrets status truetime",
		`(?m)^(func (\(.*?\) )?|type |var |const |\t)([A-Z]\w*)?Key\w*[ (]`, qualifiedKey, "a qualified key"},
	{"blocks fleet secrets status truetime", `(?i)\b(a|the|these|another|other|new|same|different) keys?\b`, "",
		"a qualified key"},
	{". history lifecycle state", `\bkey :?= table\.\w+Key\(|for key\b.* range table\.`, "", "row"},
	{"blocks fleet membership raftnode repair table", `(?i)owner|\bown(s|ed|ing)\b`, `Owner: +take\(&rest\.Owner`,
		"reference; only users own things"},
	{"membership raftnode secrets table truetime", `(?i)replicas?\b`, "", "om or node; containers have replicas"},
	{"state history", `(?im)^.*(block.*(owner|\bown(s|ed)\b)|(owner|\bown(s|ed)\b).*block).*$`, "",
		"reference; only users own things"},
	{"membership raftnode table", `[mM]arker`, `(?i:delete(\s|//)*marker)|marker\.(json|period)|json:"Marker"`,
		"checkpoint"},
	{"blocks events fleet repair repair/evaluation", `rows? in the log|the log (names|knows|lists|records|does not)`,
		"", "the metadata; the log has entries"},
	{". blocks events fleet history lifecycle state status", `(?i)survey`, "", "another word: surveys are om/repair's"},
}

func TestRestrictedWords(t *testing.T) {
	for _, r := range restrictedWords {
		word := regexp.MustCompile(r.word)
		for _, name := range productFiles(t, strings.Fields(r.packages)) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			text = append(text, filepath.Base(name)...)
			if r.allowed != "" {
				text = regexp.MustCompile(r.allowed).ReplaceAll(text, nil)
			}
			for _, found := range word.FindAll(text, -1) {
				t.Errorf("%s: %q: write %s", name, found, r.instead)
			}
		}
	}
}

// TestKeysInFileNames checks that files about other keys than objects say which ones they mean.
func TestKeysInFileNames(t *testing.T) {
	qualified := regexp.MustCompile(qualifiedKey)
	for _, name := range productFiles(t, []string{".", "blocks", "membership", "raftnode", "secrets", "table"}) {
		if base := filepath.Base(name); strings.Contains(base, "key") && !qualified.MatchString(base) {
			t.Errorf("%s: which key?", name)
		}
	}
}

// productFiles returns the Go files of some packages of om, without tests.
func productFiles(t *testing.T, packages []string) (names []string) {
	for _, dir := range packages {
		found, err := filepath.Glob(filepath.Join("..", "..", "om", dir, "*.go"))
		if err != nil || len(found) == 0 {
			t.Fatalf("no files in om/%s: %v", dir, err)
		}
		names = append(names, found...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
}
