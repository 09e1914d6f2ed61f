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

// Add adds the disks that work of a datanode. The machine is its Heartbeat.boot_id.
func (s *Space) Add(machine string, disks []*Disk) {
	for _, d := range disks {
		fs := fileSystem{machine, d.GetDevice()}
		if d.GetFailed() || s.counted[fs] {
			continue
		}
		s.Capacity, s.Remaining = s.Capacity+d.GetCapacity(), s.Remaining+d.GetRemaining()
		if machine == "" || fs.device == 0 {
			continue // unknown
		}
		if s.counted == nil {
			s.counted = map[fileSystem]bool{}
		}
		s.counted[fs] = true
	}
}

// NoInodes is the Disk.Reason of a disk that works, but has no room for another file. All other reasons are errors.
const NoInodes = "no free inodes (df -i)"
