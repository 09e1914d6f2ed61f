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

// UseDisks adapts the census, the list of servers and of what they hold, to a store that runs on one machine with
// several disks. Such a store has a single om, and protects its metadata by writing a journal to some of the disks.
func (c *Census) UseDisks(set DiskSet) {
	c.treatOMAsStateless()

	// A census knows only servers, so each disk is represented by the datanode that runs on it.
	var disks []representedDisk
	for _, disk := range set.Members {
		disks = append(disks, representedDisk{MemberDisk: disk, serverID: c.addDisk(disk)})
	}

	c.Metadata = journalCopies(disks, set.JournalCopies)
	c.Services = append(c.Services, diskQuorum(disks))
}

// representedDisk is a disk together with the server that stands for it in the census. That is the disk's datanode,
// which has just checked the disk. A copy that is listed as Good counts only while that server is good too.
type representedDisk struct {
	MemberDisk
	serverID string
}

// treatOMAsStateless records that the loss of the store's only om causes an outage, but destroys nothing, because om's
// tables can be rebuilt from the journal.
func (c *Census) treatOMAsStateless() {
	onlyOM := c.Metadata // the group of metadata servers
	c.Services = append(c.Services, Service{Group: onlyOM, Outage: "This store has only one server."})

	for i, server := range c.Servers {
		if server.Kind == OM {
			c.Servers[i].Disks = nil // om survives the loss of the disk with its tables
		}
	}
}

// journalCopies describes which disks protect the metadata. One complete copy of the journal is enough to recover it.
func journalCopies(disks []representedDisk, wanted int) Group {
	journals := Group{Need: 1, Wanted: wanted}
	for _, disk := range disks {
		// A disk without the complete journal adds no safety. It is listed all the same, because once no complete
		// journal is left, a recovery may need any disk, and MayStop protects only the listed ones.
		condition := Gone
		if disk.Journal {
			condition = Good
		}
		journals.Copies = append(journals.Copies, Copy{disk.serverID, condition})
	}
	return journals
}

// diskQuorum returns the requirement that half of the store's disks keep working. The disks vote on which of them
// belong to the store, and without enough votes the store accepts no writes.
func diskQuorum(disks []representedDisk) Service {
	var voters []Copy
	for _, disk := range disks {
		if disk.Votes {
			voters = append(voters, Copy{disk.serverID, Good})
		}
	}
	half := (len(voters) + 1) / 2 // rounded up
	return Service{
		Group:  Group{Copies: voters, Need: half},
		Outage: "Fewer than half of the disks would work, so the store would be read-only.",
	}
}

// addDisk enters a disk into the census, and returns the id of the server that represents the disk.
//
// A census lists only servers, but the operator of a single-machine store thinks in disks. So the datanode that runs on
// the disk stands in for it, and appears in reports under the disk's name.
func (c *Census) addDisk(disk MemberDisk) (serverID string) {
	// The disk's datanode may not have started yet, or om may have forgotten it. A placeholder then takes its role.
	placeholder := Server{ID: disk.ID, Kind: Datanode, Condition: Unconfirmed}
	isOnDisk := func(server Server) bool {
		return slices.Contains(disk.Datanodes, server.ID) || server.ID == placeholder.ID
	}
	if !slices.ContainsFunc(c.Servers, isOnDisk) {
		c.Servers = append(c.Servers, placeholder)
	}

	for i, server := range c.Servers {
		if isOnDisk(server) {
			c.Servers[i].relabelAsDisk(disk)
			serverID = server.ID // if there are several, any will do, because they all stop with the disk
		}
	}
	return serverID
}

// relabelAsDisk gives a datanode the names of its disk, and marks it as failed if the disk does not work. The operator
// of a single-machine store thinks in disks, not in datanodes.
func (s *Server) relabelAsDisk(disk MemberDisk) {
	s.Title = "disk " + disk.Path
	s.Names = append(s.Names, disk.ID)
	s.Disks = append(s.Disks, Disk{Path: disk.Path})

	if disk.Works {
		return
	}
	if s.Condition == Good {
		s.Condition = Damaged // the datanode still answers, so the disk is only read-only or slow
	} else {
		s.Condition = Gone
	}
}
