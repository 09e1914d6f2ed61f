package dnpb

// Space adds up the space of disks. It counts a file system once, however many directories and datanodes share it.
type Space struct {
	Capacity, Remaining uint64
	counted             map[fileSystem]bool
}

type fileSystem struct {
	machine string
	device  uint64
}

// Add adds the capacity and the free space of a datanode's working disks. Several disks, even of different datanodes,
// can share a file system, which is counted only once.
//
// machine identifies the datanode's host. Pass the boot id from the heartbeat, or "" if it is unknown.
func (s *Space) Add(machine string, disks []*Disk) {
	for _, d := range disks {
		fs := fileSystem{machine, d.GetDevice()}
		if d.GetFailed() || s.counted[fs] {
			continue
		}
		s.Capacity += d.GetCapacity()
		s.Remaining += d.GetRemaining()
		if machine == "" || fs.device == 0 {
			continue // the file system is unknown, so it cannot be recognized again
		}
		if s.counted == nil {
			s.counted = map[fileSystem]bool{}
		}
		s.counted[fs] = true
	}
}

// NoInodes is the Disk.Reason of a disk that works, but cannot take another file. All other reasons are errors.
const NoInodes = "no free inodes (df -i)"
