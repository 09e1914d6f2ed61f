package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestMain makes this test program each of the image's programs when it is run through a link.
func TestMain(m *testing.M) {
	if code, ok := Run(filepath.Base(os.Args[0]), os.Args[1:]); ok {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// Scripts print the same with the programs of the image as with bash and GNU's coreutils. If these are installed, they
// confirm the expected output.
func TestScriptsAsWithBash(t *testing.T) {
	testenv.Long(t)
	links, err := os.ReadDir("../../../../../compose/rootfs/bin")
	self, noSelf := os.Executable()
	if err != nil {
		t.Fatalf("listing the links: got error %v, want none", err)
	}
	if noSelf != nil {
		t.Fatalf("finding the executable: got error %v, want none", noSelf)
	}
	bin := t.TempDir()
	for _, link := range links {
		if err := os.Symlink(self, filepath.Join(bin, link.Name())); err != nil {
			t.Fatal(err)
		}
	}
	shells := map[string]string{filepath.Join(bin, "bash"): bin}
	if version, _ := exec.CommandContext(t.Context(), "tail", "--version").Output(); strings.Contains(string(version), "GNU") {
		shells["bash"] = os.Getenv("PATH")
	}
	for script, want := range map[string]string{
		`timeout 0.2s tail -f /dev/null; echo $?; timeout 9 bash -c 'exit 3'; echo $?; timeout 9 nothing; echo $?`:                   "124 3 127",
		`printf '#!%s bash\necho $A $1' "$(command -v env)" > s; chmod 755 s; env A=b ./s c; env -u A A2=x sh -c 'echo $A2'`:         "b c x",
		`seq 20 | head -2; seq 3 2 9 | tail -n 2; seq 3 | tail -n +3; seq 2 -1 1; seq 0; echo abc | head -c 2`:                       "1 2 7 9 3 2 1 ab",
		`expr 1 + 2 \* 3; expr 010 - 12; expr 7 % 7; echo $?; expr 2 \> 1; expr \( 9 - 1 \) / 3 = 2`:                                 "7 -2 0 1 1 1",
		`echo a:b:c:d | cut -d: -f2,4-; echo plain | cut -d : -f 2; echo abcdef | cut -c-2,5`:                                        "b:d plain abe",
		`echo Ab,c | tr ',' '\n' | tr a-z A-Z; echo Ab | tr '[:upper:]' '[:lower:]'; echo 'a-1_b' | tr -dc a-z; echo xaab | tr -s a`: "AB C ab abxab",
		`printf '10\n9\n9\n' | tee f | sort -nu; sort -r f; echo x | tee -a f; wc -l < f; wc -c f; echo a b | wc -w`:                 "9 10 9 9 10 x 4 9 f 2",
		`dirname /a/b/; dirname a; dirname /a; dirname ./a/../b; dirname -- /; basename /a/b.txt .txt; basename a/`:                  "/a . / ./a/.. / b a",
		`mkdir d; echo 'echo $(dirname "$0") ${0##*/}; (echo $0) & wait' > d/s; bash d/s`:                                            "d s d/s",
		`mkdir d; cd d; p=$(realpath ../d/new) q=$(readlink -f .); echo ${p#$q} ${q##*/}; readlink . || realpath no/x; echo $?`:      "/new d 1",
		`date +%F | wc -c; test $(date +%s) -gt 1700000000 && date -u +%Z%z%%; date | wc -w; sleep 0.01s; echo $?`:                   "11 UTC+0000% 6 0",
		`mkdir -p d/e; chown -R $(id -u):$(id -g) d; echo $?; chown $(id -u) missing; echo $?; head --nothing; echo $?`:              "0 1 1",
		`mkdir -p d/e o; echo x > d/e/f; tar cf - $PWD/d | tar -xmf - -C o; cat o$PWD/d/e/f; tar -cf a -C d e/f; tar tf a`:           "x e/f",
	} {
		for shell, path := range shells {
			cmd := exec.CommandContext(t.Context(), shell, "-c", script)
			cmd.Env, cmd.Dir = []string{"PATH=" + path, "LC_ALL=C"}, t.TempDir()
			out, err := cmd.Output()
			if got := strings.Join(strings.Fields(string(out)), " "); got != want {
				t.Errorf("%s -c %s: %q, want %q (%v)", shell, script, got, want, err)
			}
		}
	}
}
