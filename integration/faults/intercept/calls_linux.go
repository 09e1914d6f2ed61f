package intercept

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Call is a system call on a file or a directory.
type Call struct {
	Kind   string // such as "write", which stands for all system calls that write
	Path   string // absolute
	Effect Effect
	From   string // the present path of a file that is renamed or linked to Path
	Flags  int    // with which a file is opened
	// Offset and Length are the bytes of a read or a write. A call with a list of buffers counts as very long.
	Offset, Length int64
}

// Effect says what a call does to its file system, and so which errors it can get.
type Effect int

// The effects. Each includes those before it.
const (
	Reads     Effect = iota // it can get EIO
	Changes                 // and EROFS
	Allocates               // and ENOSPC
)

// CanGet reports whether a file system may answer the call with this error.
func (c Call) CanGet(errno unix.Errno) bool {
	return errno == unix.EIO || (errno == unix.EROFS && c.Effect >= Changes) || c.Effect == Allocates
}

// systemCall describes a system call that is intercepted. file returns the path from the arguments.
type systemCall struct {
	kind   string
	effect Effect
	file   func(n *notification) string
}

// systemCalls returns the calls on files that Go's libraries make, by number. close is left out, because the kernel
// releases the file even if close fails, and a call that is intercepted cannot do both.
func systemCalls() map[int32]systemCall {
	first := func(n *notification) string { return n.descriptor(0) }
	at := func(n *notification) string { return n.pathAt(0) }
	target := func(n *notification) string { return n.pathAt(2) }
	return map[int32]systemCall{
		unix.SYS_OPENAT:          {"open", Reads, at},
		unix.SYS_NEWFSTATAT:      {"stat", Reads, at},
		unix.SYS_FSTAT:           {"stat", Reads, first},
		unix.SYS_STATFS:          {"statfs", Reads, func(n *notification) string { return n.text(0) }},
		unix.SYS_GETDENTS64:      {"list", Reads, first},
		unix.SYS_FLOCK:           {"lock", Reads, first},
		unix.SYS_READ:            {"read", Reads, first},
		unix.SYS_PREAD64:         {"read", Reads, first},
		unix.SYS_PREADV2:         {"read", Reads, first},
		unix.SYS_MMAP:            {"map", Reads, func(n *notification) string { return n.descriptor(4) }},
		unix.SYS_UNLINKAT:        {"remove", Changes, at},
		unix.SYS_WRITE:           {"write", Allocates, first},
		unix.SYS_PWRITE64:        {"write", Allocates, first},
		unix.SYS_PWRITEV:         {"write", Allocates, first},
		unix.SYS_FSYNC:           {"sync", Allocates, first},
		unix.SYS_FDATASYNC:       {"sync", Allocates, first},
		unix.SYS_SYNC_FILE_RANGE: {"sync", Allocates, first},
		unix.SYS_MSYNC:           {"sync", Allocates, (*notification).mapped},
		unix.SYS_FTRUNCATE:       {"truncate", Allocates, first},
		unix.SYS_FALLOCATE:       {"allocate", Allocates, first},
		unix.SYS_MKDIRAT:         {"mkdir", Allocates, at},
		unix.SYS_RENAMEAT:        {"rename", Allocates, target},
		unix.SYS_RENAMEAT2:       {"rename", Allocates, target},
		unix.SYS_LINKAT:          {"link", Allocates, target},
	}
}

// opens returns the other kinds of calls for which "open" stands, depending on its flags.
func opens() []Call {
	return []Call{{Kind: "create", Effect: Allocates}, {Kind: "open-to-write", Effect: Changes}}
}

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id     uint64
	thread uint32
	_      uint32 // flags
	number int32
	_      uint32 // architecture
	_      uint64 // instruction pointer
	args   [6]uint64
}

// decode returns the call of a notification. Its path is not absolute if the call is about a socket or a pipe.
func (n *notification) decode(known systemCall) Call {
	call := Call{Kind: known.kind, Path: known.file(n), Effect: known.effect}
	switch known.kind {
	case "open":
		call.Flags = int(n.args[2])
	case "read", "write":
		if filepath.IsAbs(call.Path) {
			call.Offset, call.Length = n.extent()
		}
	case "rename", "link":
		call.From = n.pathAt(0)
	}
	if call.Flags&unix.O_CREAT != 0 {
		call.Kind, call.Effect = "create", Allocates
	} else if call.Flags&unix.O_ACCMODE != unix.O_RDONLY {
		call.Kind, call.Effect = "open-to-write", Changes
	}
	return call
}

// extent returns the offset and the length of a read or a write.
func (n *notification) extent() (offset, length int64) {
	switch n.number {
	case unix.SYS_PREAD64, unix.SYS_PWRITE64:
		return int64(n.args[3]), int64(n.args[2])
	case unix.SYS_PREADV2, unix.SYS_PWRITEV:
		return int64(n.args[3]), math.MaxInt32
	}
	info, _ := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", n.thread, int32(n.args[0])))
	_, _ = fmt.Sscanf(string(info), "pos: %d", &offset) // the process may have ended
	return offset, int64(n.args[2])
}

// descriptor returns the path of the open file in an argument, "" if there is none.
func (n *notification) descriptor(arg int) string {
	fd := int32(n.args[arg])
	if fd < 0 {
		return ""
	}
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", n.thread, fd)) // the process may have ended
	return strings.TrimSuffix(path, " (deleted)")
}

// pathAt returns the path that an argument with a directory and the next one with a name stand for.
func (n *notification) pathAt(arg int) string {
	name := n.text(arg + 1)
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(n.descriptor(arg), name)
}

// text returns the string to which an argument points. The kernel reads up to the first page that is not mapped.
func (n *notification) text(arg int) string {
	var buffer [512]byte
	local := []unix.Iovec{{Base: &buffer[0], Len: uint64(len(buffer))}}
	remote := []unix.RemoteIovec{{Base: uintptr(n.args[arg]), Len: len(buffer)}}
	_, _ = unix.ProcessVMReadv(int(n.thread), local, remote, 0) // the process may have ended
	text, _, _ := bytes.Cut(buffer[:], []byte{0})
	return string(text)
}

// mapped returns the path of the file that is mapped at the address in the first argument.
func (n *notification) mapped() string {
	maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", n.thread)) // the process may have ended
	for line := range strings.Lines(string(maps)) {
		var from, to uint64
		if words := strings.Fields(line); len(words) >= 6 {
			if _, err := fmt.Sscanf(words[0], "%x-%x", &from, &to); err == nil && from <= n.args[0] && n.args[0] < to {
				return words[5]
			}
		}
	}
	return ""
}
