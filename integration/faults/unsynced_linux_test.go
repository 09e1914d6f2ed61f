package faults

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
)

// promiseFile is the name that a program looks up in a folder, to say that all in this folder is durable now.
const promiseFile = "is-durable"

// change is something about a path that a power loss may undo.
type change struct{ path, what string }

const (
	newContent  = "content"
	lostContent = "content, whose sync has failed," // a second sync may succeed without writing anything
	newName     = "name"
	removal     = "removal"
)

// unsynced follows the system calls of a program, and knows which of its changes POSIX does not make durable.
type unsynced struct {
	changes     map[change]bool
	synchronous map[string]bool // files that were last opened with O_DSYNC
	dispensable *regexp.Regexp  // files that nobody needs after a power loss
	promises    int
	violations  []string
}

func newUnsynced() *unsynced {
	return &unsynced{changes: map[change]bool{}, synchronous: map[string]bool{},
		dispensable: regexp.MustCompile(`(\.tmp|\.lock|/LOCK|/DISCARD|/ozone-ballast)$`)}
}

func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// follow notes a call before the kernel carries it out.
func (u *unsynced) follow(call intercept.Call) {
	switch path := call.Path; call.Kind {
	case "create", "open-to-write", "mkdir":
		u.synchronous[path] = call.Flags&unix.O_DSYNC != 0
		if call.Kind != "open-to-write" && !exists(path) && exists(filepath.Dir(path)) {
			u.changes[change{path, newName}] = true
		}
	case "write":
		u.write(path)
	case "sync":
		maps.DeleteFunc(u.changes, func(c change, _ bool) bool {
			return c == change{path, newContent} || (filepath.Dir(c.path) == path && (c.what == newName || c.what == removal))
		})
	case "rename", "link":
		u.publish(call.From, path)
	case "remove":
		u.remove(path)
	case "stat":
		if filepath.Base(path) == promiseFile {
			u.promise(filepath.Dir(path))
		}
	}
}

// failSync notes a sync that is not carried out.
func (u *unsynced) failSync(path string) {
	if u.changes[change{path, newContent}] {
		u.changes[change{path, lostContent}] = true
	}
}

// demand records a violation for each change that is needed at an occasion, and is not durable.
func (u *unsynced) demand(occasion string, needed func(change) bool) {
	for c := range u.changes {
		if needed(c) {
			u.violations = append(u.violations, fmt.Sprintf("the %s of %s is not durable at %s", c.what, c.path, occasion))
			delete(u.changes, c)
		}
	}
}

// write demands that the two copies in a label or in a file of votes are never in danger together.
func (u *unsynced) write(path string) {
	if name := filepath.Base(path); name == "label" || name == "votes" {
		u.demand("the next write", func(c change) bool { return c == change{path, newContent} })
	}
	if !u.synchronous[path] {
		u.changes[change{path, newContent}] = true
	}
}

// publish demands that a file or a folder is complete before it gets its final name.
func (u *unsynced) publish(from, to string) {
	if !exists(from) {
		return
	}
	delete(u.changes, change{from, newName})
	u.demand("its move to "+to, func(c change) bool {
		return c.what != removal && (c.path == from || (within(c.path, from) && !u.dispensable.MatchString(c.path)))
	})
	u.forget(from)
	u.forget(to)
	u.changes[change{to, newName}] = true
}

// remove demands that a base of the journal has ceased to look complete before it loses a part.
func (u *unsynced) remove(path string) {
	if base, _, ok := strings.Cut(strings.TrimPrefix(filepath.Base(path), "base-"), "-"); ok {
		last := filepath.Join(filepath.Dir(path), "base-"+base+"-*.last")
		u.demand("the removal of "+path, func(c change) bool {
			matches, _ := filepath.Match(last, c.path)
			return matches && c.what == removal && c.path != path
		})
	}
	u.forget(path)
	u.changes[change{path, removal}] = true
}

func (u *unsynced) forget(path string) {
	maps.DeleteFunc(u.changes, func(c change, _ bool) bool { return within(c.path, path) })
}

// promise demands everything in a folder, and the names that lead to the folder.
func (u *unsynced) promise(dir string) {
	u.promises++
	u.demand(fmt.Sprint("promise ", u.promises), func(c change) bool {
		return c.what != removal && (within(c.path, dir) || within(dir, c.path)) && !u.dispensable.MatchString(c.path)
	})
}
