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
	// So far, om was listed as the holder of the metadata. Here its loss is only an outage, because its tables can be
	// rebuilt from the journal. For the same reason, it does not depend on any disk.
	onlyOM := Service{Group: c.Metadata, Outage: "This store has only one server."}
	for i, server := range c.Servers {
		if server.Kind == OM {
			c.Servers[i].Disks = nil
		}
	}

	journals := Group{Need: 1, Wanted: set.JournalCopies}
	voters := Service{Outage: "Fewer than half of the disks would work, so the store would be read-only."}
	for _, disk := range set.Members {
		// A disk is represented by its datanode, which has just checked it. A copy that is listed as Good counts only
		// while that datanode is good too.
		datanode := c.addDisk(disk)
		if disk.Votes {
			voters.Copies = append(voters.Copies, Copy{datanode, Good})
		}
		if disk.Journal {
			journals.Copies = append(journals.Copies, Copy{datanode, Good})
		} else {
			// If no complete journal is left, any disk may be needed to recover the metadata. Listing the disk with a
			// lost copy makes MayStop object to its removal in that case.
			journals.Copies = append(journals.Copies, Copy{datanode, Gone})
		}
	}
	voters.Need = (len(voters.Copies) + 1) / 2 // half of them, rounded up

	c.Metadata = journals
	c.Services = append(c.Services, onlyOM, voters)
}

// addDisk makes the datanodes on a disk stand for that disk, and returns the id of one of them. The operator of a
// single-machine store deals with disks and never sees datanodes. So the datanodes get the disk's id and path as their
// names, and count as failed if the disk does not work.
func (c *Census) addDisk(disk MemberDisk) (datanodeID string) {
	isOnDisk := func(server Server) bool { return server.ID == disk.ID || slices.Contains(disk.Datanodes, server.ID) }
	if !slices.ContainsFunc(c.Servers, isOnDisk) {
		// The disk's datanode has not started yet, or om has forgotten it. Add a placeholder.
		c.Servers = append(c.Servers, Server{ID: disk.ID, Kind: Datanode, Condition: Unconfirmed})
	}

	for i := range c.Servers {
		if !isOnDisk(c.Servers[i]) {
			continue
		}
		datanode := &c.Servers[i]
		datanodeID = datanode.ID
		datanode.Title = "disk " + disk.Path
		datanode.Names = append(datanode.Names, disk.ID)
		datanode.Disks = append(datanode.Disks, Disk{Path: disk.Path})

		if disk.Works {
			continue
		}
		if datanode.Condition == Good {
			datanode.Condition = Damaged // the datanode still answers, so the disk is only read-only or slow
		} else {
			datanode.Condition = Gone
		}
	}
	return datanodeID
}
