package safety

import "slices"

// DiskSet describes a store on several disks of one machine, which keeps its metadata in a journal on some of them.
type DiskSet struct {
	Members       []MemberDisk
	JournalCopies int // how many there should be
}

// MemberDisk is a disk of such a store.
type MemberDisk struct {
	ID, Path  string
	Datanodes []string
	Works     bool
	Votes     bool // on the labels of the disks
	Journal   bool // it has all of the journal
}

// UseDisks changes the census of a single om and its datanodes into that of a store on several disks. Each
// disk takes the condition of its datanode, which has just checked the disk.
func (c *Census) UseDisks(set DiskSet) {
	// The only om is needed for requests, but the copies of the metadata are the journals on the disks.
	server := Service{Group: c.Metadata, Outage: "This store has only one server."}
	voters := Service{Outage: "Fewer than half of the disks would work, so the store would be read-only."}
	c.Metadata = Group{Need: 1, Wanted: set.JournalCopies}
	for i, s := range c.Servers {
		if s.Kind == OM {
			c.Servers[i].Disks = nil // its tables are built again from the journal
		}
	}
	for _, d := range set.Members {
		own := Copy{Server: c.addDisk(d), Condition: Good}
		if d.Votes {
			voters.Copies = append(voters.Copies, own)
		}
		if !d.Journal {
			// The disk has no copy. It is listed anyway: if no copy is left, any disk may be needed for the rescue.
			own.Condition = Gone
		}
		c.Metadata.Copies = append(c.Metadata.Copies, own)
	}
	voters.Need = (len(voters.Copies) + 1) / 2 // half of them, rounded up
	c.Services = append(c.Services, server, voters)
}

// addDisk gives the datanodes of a disk its name, its path and its condition, because the owner of one server knows
// only disks. It returns the id of one of these datanodes.
func (c *Census) addDisk(d MemberDisk) (id string) {
	isOwn := func(s Server) bool { return s.ID == d.ID || slices.Contains(d.Datanodes, s.ID) }
	if !slices.ContainsFunc(c.Servers, isOwn) { // its datanode has not started yet, or om has forgotten it
		c.Servers = append(c.Servers, Server{ID: d.ID, Kind: Datanode, Condition: Unconfirmed})
	}
	for i := range c.Servers {
		s := &c.Servers[i]
		if !isOwn(*s) {
			continue
		}
		id = s.ID
		s.Title = "disk " + d.Path
		s.Names = append(s.Names, d.ID)
		s.Disks = append(s.Disks, Disk{Path: d.Path})
		if d.Works {
			continue
		}
		if s.Condition == Good {
			s.Condition = Damaged // its datanode still answers, so the disk is only read-only or slow
		} else {
			s.Condition = Gone
		}
	}
	return id
}
