package intercept

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// launchFlag is the first argument of a test program that was started by Supervisor.Command.
const launchFlag = "-intercept.launch"

// Launch must be called first in TestMain. In a process that was started by Supervisor.Command, it hands the system
// calls to the supervisor and becomes the program. In any other process it does nothing.
func Launch() {
	if len(os.Args) > 4 && os.Args[1] == launchFlag {
		fmt.Fprintln(os.Stderr, "intercept:", launch(os.Args[2], strings.Fields(os.Args[3]), os.Args[4:]))
		os.Exit(1)
	}
}

// launch returns only if it has failed. The filter belongs to this thread, and the program and its children inherit it.
func launch(socket string, kinds, program []string) error {
	runtime.LockOSThread()
	conn, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := unix.Connect(conn, &unix.SockaddrUnix{Name: socket}); err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	code := filter(kinds)
	listener, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
		uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]})))
	if errno != 0 {
		return fmt.Errorf("install the filter: %w", errno)
	}
	if err := unix.Sendmsg(conn, []byte{0}, unix.UnixRights(int(listener)), nil, 0); err != nil {
		_ = unix.Close(int(listener)) // otherwise the write of the error would wait forever
		return err
	}
	return unix.Exec(program[0], program, os.Environ())
}

// filter returns the program that selects the system calls of these kinds. It lets calls pass that Go's runtime may
// make before the supervisor has the listener: mappings without a file, and the writes of eight bytes that wake its
// poller.
func filter(kinds []string) []unix.SockFilter {
	const number, thirdArgument, fourthArgument = 0, 32, 40 // offsets in struct seccomp_data
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	skipUnless := func(test uint16, value uint32, skip uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | test | unix.BPF_K, K: value, Jf: skip}
	}
	allow := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW}
	notify := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF}
	code := []unix.SockFilter{
		load(number), skipUnless(unix.BPF_JEQ, unix.SYS_MMAP, 3),
		load(fourthArgument), skipUnless(unix.BPF_JSET, unix.MAP_ANONYMOUS, 1), allow,
		load(number), skipUnless(unix.BPF_JEQ, unix.SYS_WRITE, 3),
		load(thirdArgument), skipUnless(unix.BPF_JEQ, 8, 1), allow,
		load(number),
	}
	for number, call := range systemCalls() {
		if slices.Contains(kinds, call.kind) {
			code = append(code, skipUnless(unix.BPF_JEQ, uint32(number), 1), notify)
		}
	}
	return append(code, allow)
}
