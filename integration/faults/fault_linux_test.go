package faults

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
)

// These stand in the place of a kind of call, for damage to a file at the end of a step.
const (
	flip       = "flip"       // a bit
	zeroed     = "zeroed"     // a sector
	unreadable = "unreadable" // a sector
)

func kindsOfDamage() []string { return []string{flip, zeroed, unreadable} }

func (s site) isDamage() bool { return slices.Contains(kindsOfDamage(), s.call) }

// damageOffsets is the number of offsets at which a file is damaged, from its first byte to its last.
const damageOffsets = 8

// site is a kind of call on a kind of file, in one step of the workload.
type site struct{ step, file, call string }

// fault is the one thing that goes wrong in a trial. The zero fault never strikes.
type fault struct {
	site
	n       int // the number of the call at this site on one disk, or of the damaged offset; from 1
	errno   unix.Errno
	forGood bool // all later calls on the same disk fail too, if they can get this error
}

func (f fault) String() string {
	name := fmt.Sprintf("%s,%s,%s,%d", f.step, strings.ReplaceAll(f.file, "/", ":"), f.call, f.n)
	switch {
	case f.isDamage():
		return name
	case f.forGood:
		return name + "," + unix.ErrnoName(f.errno) + ",for-good"
	}
	return name + "," + unix.ErrnoName(f.errno) + ",once"
}

// parseFault is the inverse of fault.String.
func parseFault(name string) (f fault, err error) {
	if words := strings.Split(name+",,", ","); len(words) >= 6 {
		f.site = site{words[0], strings.ReplaceAll(words[1], ":", "/"), words[2]}
		f.n, _ = strconv.Atoi(words[3]) // an error shows below
		f.errno = map[string]unix.Errno{"EIO": unix.EIO, "ENOSPC": unix.ENOSPC, "EROFS": unix.EROFS}[words[4]]
		f.forGood = words[5] == "for-good"
	}
	if f.String() != name {
		return f, fmt.Errorf("%q is not the name of a fault", name)
	}
	return f, nil
}

// concerns reports whether the injector has to see calls of this kind and effect. Without a fault it counts all calls.
func (f fault) concerns(call intercept.Call) bool {
	if f.call == unreadable {
		return slices.Contains([]string{"read", "write", "rename", "remove"}, call.Kind)
	}
	return f == fault{} || call.Kind == f.call || (f.forGood && call.CanGet(f.errno))
}

// usage is what a run has seen at a site.
type usage struct {
	calls  map[string]int // by disk
	effect intercept.Effect
}

// injector watches the disks of a trial, which are the folders in root, and lets the fault strike.
type injector struct {
	root    string
	fault   fault
	varying *regexp.Regexp // the parts of a path that do not belong to the kind of the file

	mu     sync.Mutex
	step   string
	seen   map[site]usage
	struck string // the path at which the fault has struck
	broken string // the disk that fails for good
	sector badSector
}

func newInjector(root string, f fault) *injector {
	varying := regexp.MustCompile(`tables-\w+|/\w+\.ozbackup|[0-9a-f]{16,}|\d+`)
	return &injector{root: root, fault: f, varying: varying, seen: map[site]usage{}}
}

// classify returns the disk of a path and the kind of its file, such as "journal/log-N". disk is "" for other paths.
func (in *injector) classify(path string) (disk, file string) {
	below, ok := strings.CutPrefix(path, in.root+"/")
	if !ok || (strings.HasSuffix(below, ".log") && !strings.Contains(below, "/")) { // the output of a process
		return "", ""
	}
	disk, file, _ = strings.Cut(below, "/")
	return disk, in.varying.ReplaceAllStringFunc(filepath.Clean(file), func(part string) string {
		if strings.HasPrefix(part, "tables-") {
			return "tables"
		} else if strings.HasSuffix(part, ".ozbackup") {
			return "/N.ozbackup"
		}
		return "N"
	})
}

// note counts a call, and reports whether the fault must strike now. The caller holds in.mu.
func (in *injector) note(at site, disk string, effect intercept.Effect) bool {
	if _, known := in.seen[at]; !known {
		in.seen[at] = usage{calls: map[string]int{}, effect: effect}
	}
	in.seen[at].calls[disk]++
	return in.struck == "" && at == in.fault.site && in.seen[at].calls[disk] == in.fault.n
}

// judge implements intercept.Judge.
func (in *injector) judge(call intercept.Call) unix.Errno {
	disk, file := in.classify(call.Path)
	if disk == "" {
		return 0
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.sector.fails(call) {
		return unix.EIO
	}
	if in.note(site{in.step, file, call.Kind}, disk, call.Effect) {
		in.struck = call.Path
		if in.fault.forGood {
			in.broken = disk
		}
		return in.fault.errno
	}
	if disk == in.broken && call.CanGet(in.fault.errno) {
		return in.fault.errno
	}
	return 0
}

func (in *injector) begin(step string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.step = step
}

// state returns where the fault has struck, and which disk still fails. Either may be "".
func (in *injector) state() (struck, broken string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.struck, in.broken
}

// repair ends a fault that is for good.
func (in *injector) repair() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.broken = ""
}

// offerDamage notes the kinds of files on the disks that match a pattern. If the fault is damage in this step, it
// strikes the file of its kind that has the most bytes on the disk.
func (in *injector) offerDamage(pattern string) error {
	if in.fault != (fault{}) && (!in.fault.isDamage() || in.fault.step != in.step) {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	victim, most := "", int64(-1)
	_ = filepath.WalkDir(in.root, func(path string, _ fs.DirEntry, _ error) error { // files come and go meanwhile
		var info unix.Stat_t
		disk, file := in.classify(path)
		if matches, _ := filepath.Match(pattern, disk); !matches || strings.HasSuffix(file, ".tmp") ||
			unix.Stat(path, &info) != nil || info.Mode&unix.S_IFREG == 0 || len(damageable(path)) == 0 {
			return nil
		}
		for _, kind := range kindsOfDamage() {
			in.seen[site{in.step, file, kind}] = usage{calls: map[string]int{disk: damageOffsets}}
		}
		if file == in.fault.file && info.Blocks > most {
			victim, most = path, info.Blocks
		}
		return nil
	})
	if victim == "" {
		return nil
	}
	struck, err := in.damage(victim)
	if struck {
		in.struck = victim
	}
	return err
}

// damageable returns the start of a file without the zeros at its end, which may be gone. It is empty if the file is.
func damageable(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	content, _ := io.ReadAll(io.LimitReader(f, 4<<20)) // most files are shorter
	return bytes.TrimRight(content, "\x00")
}
