package intercept

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Judge returns the error for a call, or 0 to let the kernel carry it out. It is called concurrently.
type Judge func(Call) unix.Errno

// Supervisor shows a Judge the calls of the programs that were started with its Command, and those of their children.
type Supervisor struct {
	judge         Judge
	socket        *net.UnixListener
	closed, close *os.File // the two ends of a pipe
	serving       sync.WaitGroup
	mu            sync.Mutex
	err           error
}

// Start returns a Supervisor, which must be closed.
func Start(judge Judge) (s *Supervisor, err error) {
	s = &Supervisor{judge: judge}
	if s.socket, err = net.ListenUnix("unix", &net.UnixAddr{Name: "@intercept-" + rand.Text()}); err != nil {
		return nil, err
	}
	if s.closed, s.close, err = os.Pipe(); err != nil {
		return nil, errors.Join(err, s.socket.Close())
	}
	s.serving.Go(s.accept)
	return s, nil
}

// Command returns the words that must precede a program and its arguments. They run the test program, see Launch. The
// Judge sees at least the calls whose kind and effect are wanted. Each kind that is left out makes the program faster.
func (s *Supervisor) Command(wanted func(Call) bool) []string {
	var kinds []string
	for _, call := range systemCalls() {
		if wanted(Call{Kind: call.kind, Effect: call.effect}) {
			kinds = append(kinds, call.kind)
		}
	}
	if slices.ContainsFunc(opens(), wanted) {
		kinds = append(kinds, "open")
	}
	return []string{"/proc/self/exe", launchFlag, s.socket.Addr().String(), strings.Join(kinds, " ")}
}

// orphansEnd is how long Close waits for the children of a program that was killed. They may still change files.
const orphansEnd = 30 * time.Second

// Close waits until the programs and their children have ended, and returns the errors that the Supervisor has had. In
// processes that still run after orphansEnd, all intercepted calls fail.
func (s *Supervisor) Close() error {
	err := s.socket.Close()
	abandon := sync.OnceValue(s.close.Close)
	defer time.AfterFunc(orphansEnd, func() { _ = abandon() }).Stop() // the error is returned below
	s.serving.Wait()
	return errors.Join(err, abandon(), s.err, s.closed.Close())
}

func (s *Supervisor) accept() {
	for {
		conn, err := s.socket.AcceptUnix()
		if err != nil {
			return // the Supervisor is closed
		}
		s.serving.Go(func() {
			listener, err := receiveListener(conn)
			if err == nil && listener >= 0 {
				err = errors.Join(s.serve(listener), unix.Close(listener))
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.err = errors.Join(s.err, err)
		})
	}
}

// receiveListener returns the descriptor that launch sends, or -1 if its process has ended before.
func receiveListener(conn *net.UnixConn) (int, error) {
	defer conn.Close()
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, _ := conn.ReadMsgUnix(make([]byte, 1), control) // after an error, n is 0
	messages, err := unix.ParseSocketControlMessage(control[:max(n, 0)])
	if err != nil || len(messages) == 0 {
		return -1, err
	}
	descriptors, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return -1, err
	}
	return descriptors[0], nil
}

// serve answers the calls of a program until all its processes have ended, or the Supervisor is closed.
func (s *Supervisor) serve(listener int) error {
	// From Linux 6.6 on, this makes a call several times as fast.
	_ = unix.IoctlSetInt(listener, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
	known := systemCalls()
	events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}, {Fd: int32(s.closed.Fd())}}
	for {
		if _, err := unix.Poll(events, -1); errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil || events[0].Revents&unix.POLLHUP != 0 || events[1].Revents != 0 {
			return err
		}
		var n notification
		switch errno := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)); errno {
		case 0:
		case unix.ENOENT, unix.EINTR: // a signal has interrupted that call or this one
			continue
		default:
			return fmt.Errorf("receive a system call: %w", errno)
		}
		var verdict unix.Errno
		if call := n.decode(known[n.number]); filepath.IsAbs(call.Path) {
			verdict = s.judge(call)
		}
		respond(listener, n.id, verdict)
	}
}

// respond lets a call go on. That fails only if its process was killed.
func respond(listener int, id uint64, errno unix.Errno) {
	response := struct { // the kernel's struct seccomp_notif_resp
		id    uint64
		_     int64 // value
		errno int32
		flags uint32
	}{id: id, errno: -int32(errno)}
	if errno == 0 {
		response.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	}
	for ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response)) == unix.EINTR {
	}
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
	return errno
}
