// Package intercept lets a test see the system calls that unmodified programs make on files, and make any of them fail.
// It uses the notifications of seccomp, so it needs Linux 5.19, but no privileges. strace can inject errors too, but it
// counts the calls of each thread separately, and must know the names of the files in advance.
package intercept
