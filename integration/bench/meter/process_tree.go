package meter

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ProcessTree returns the given processes and all descendants that they have now. A server can start a child at any
// time, so a measurement must not keep the result.
func ProcessTree(roots ...int) []int {
	pids := slices.Clone(roots)
	for i := 0; i < len(pids); i++ {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pids[i])) // the pattern is valid
		for _, list := range lists {
			pids = append(pids, readPIDs(list)...)
		}
	}
	return pids
}

// readPIDs returns the process ids in a file of the kernel, or none if the file is gone.
func readPIDs(file string) (pids []int) {
	text, _ := os.ReadFile(file)
	for word := range strings.FieldsSeq(string(text)) {
		pid, _ := strconv.Atoi(word)
		pids = append(pids, pid)
	}
	return pids
}

// ProcessorTime returns the time that the processes and all their descendants have used so far, including descendants
// that have ended. Linux counts the time in hundredths of a second.
func ProcessorTime(roots ...int) (user, system time.Duration, err error) {
	const tick = 10 * time.Millisecond
	for _, pid := range ProcessTree(roots...) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, 0, err
		}
		fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
		var ownUser, ownSystem, endedUser, endedSystem int64
		_, err = fmt.Sscan(strings.Join(fields[11:15], " "), &ownUser, &ownSystem, &endedUser, &endedSystem)
		if err != nil {
			return 0, 0, err
		}
		user += time.Duration(ownUser+endedUser) * tick
		system += time.Duration(ownSystem+endedSystem) * tick
	}
	return user, system, nil
}
