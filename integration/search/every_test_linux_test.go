package main

import (
	"go/build"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sourceTest is a test function in the repository.
type sourceTest struct{ folder, file, name, body string }

// sourceTests finds the tests with git, so that it also sees those which the go command leaves out.
func sourceTests(t *testing.T) (all []sourceTest) {
	t.Chdir("../..")
	files, err := exec.CommandContext(t.Context(), "git", "ls-files", "*_test.go", ":!*/testdata/*").Output()
	check(t, err)
	function := regexp.MustCompile(`(?ms)^func (Test\w+)\(t \*testing\.T\) \{([^\n]*\}$|.*?^\})`)
	for file := range strings.FieldsSeq(string(files)) {
		for _, m := range function.FindAllStringSubmatch(readText(t, file), -1) {
			all = append(all, sourceTest{"./" + path.Dir(file), path.Base(file), m[1], m[2]})
		}
	}
	if len(all) < 1000 {
		t.Fatalf("only %d tests were found", len(all))
	}
	return all
}

func readText(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	check(t, err)
	return string(text)
}

// TestSearchRunsEveryTest is the rule that no test is dropped. "make test-all" skips the tests that need a flag, so the
// search must give them one.
func TestSearchRunsEveryTest(t *testing.T) {
	elsewhere := map[string]string{
		"TestUpgradeUnderLoad":            "needs the previous release; the nightly workflow runs make upgrade",
		"TestServerUpgradesWithItsBackup": "likewise",
		"TestPodsInDocker":                "needs an image; the nightly workflow runs .ci/kubernetes",
		"TestWriteGoldenData":             "is a tool that writes the test data of a release",
		"TestCheckAgain":                  "is a tool that examines the history of a failed run",
	}
	const withoutFlag = `\n\tif (\*\w+ == \S+|!\*\w+) \{\n\t\t`
	needsFlag := regexp.MustCompile(withoutFlag + `t\.Skip`)
	passesWithoutFlag := regexp.MustCompile(withoutFlag + `(t\.Log.*\n\t\t)?return`)
	tests := sourceTests(t)
	packages, err := testedPackages(t.Context())
	check(t, err)
	for _, test := range tests {
		isBuilt, err := build.Default.MatchFile(test.folder, test.file)
		check(t, err)
		hasPackage := func(s suite) bool { return !s.late && slices.Contains(s.args, test.folder) }
		namesTest := func(s suite) bool { return strings.Contains(strings.Join(s.args, " "), test.name) }
		switch {
		case !isBuilt || !slices.ContainsFunc(fullSuites(packages), hasPackage):
			t.Errorf("no suite builds %s of %s/%s", test.name, test.folder, test.file)
		case passesWithoutFlag.MatchString(test.body):
			t.Errorf("%s passes without its flag, and should skip", test.name)
		case needsFlag.MatchString(test.body) && elsewhere[test.name] == "" && !slices.ContainsFunc(longSuites(), namesTest):
			t.Errorf("%s needs a flag, which no long suite gives it", test.name)
		}
	}
}

// The go command succeeds if -run names a test that does not exist, so a renamed test would silently not run.
func TestNamedTestsExist(t *testing.T) {
	tests := sourceTests(t)
	for _, file := range []string{".ci/arm64", ".ci/sim-bugs", ".ci/upgrade",
		failedSeedsFile, "integration/search/long_suites.go"} {
		for _, name := range regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(readText(t, file), -1) {
			if !slices.ContainsFunc(tests, func(test sourceTest) bool { return test.name == name }) {
				t.Errorf("%s names %s, which does not exist", file, name)
			}
		}
	}
}

// A name selects a suite, and its log file.
func TestSuitesHaveDifferentNames(t *testing.T) {
	t.Chdir("../..")
	packages, err := testedPackages(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, s := range slices.Concat(fullSuites(packages), longSuites()) {
		if seen[s.name] {
			t.Errorf("two suites have the name %s", s.name)
		}
		seen[s.name] = true
	}
}
