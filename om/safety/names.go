// This file resolves the arguments of "ozone admin ok-to-stop". An ambiguous name selects everything that it matches.

package safety

import (
	"path"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// resolve translates the names of servers, disks and machines that an operator wants to stop into the affected servers.
// The result has indexes into x.Servers, possibly with duplicates.
func (x *index) resolve(names []string) (servers []int, err error) {
	if len(names) == 0 {
		return nil, ozerr.New(ozerr.InvalidArgument, "name a server, a disk or a machine")
	}
	for _, name := range names {
		found := append(x.named(name), x.onDisk(name)...)
		if len(found) == 0 {
			return nil, ozerr.New(ozerr.InvalidArgument, `no server, disk or machine of this store is known as %q; `+
				`"ozone admin ok-to-stop --help" explains the names`, name)
		}
		servers = append(servers, found...)
	}
	// During a restore, the backup counts as a server that holds data. If it is a folder on a datanode's disk, it goes
	// away with that disk.
	return append(servers, x.backupLostWith(servers)...), nil
}

// backupLostWith returns the backups that may be on the same disk as one of the stopped datanodes. During a restore,
// the backup is listed among the servers, because it holds data. The argument and the result are indexes into
// x.Servers.
func (x *index) backupLostWith(stopped []int) (lost []int) {
	isDiskStopped := map[int]bool{}
	for _, i := range stopped {
		if x.Servers[i].Kind == Datanode {
			isDiskStopped[x.diskOf[i]] = true
		}
	}
	if len(isDiskStopped) == 0 {
		return nil
	}

	for i, server := range x.Servers {
		if server.Kind != Backup {
			continue
		}
		if isDiskStopped[x.diskOf[i]] || hasUnknownLocation(server) {
			lost = append(lost, i)
		}
	}
	return lost
}

// hasUnknownLocation reports whether om has yet to learn where a backup is stored. A gateway that serves the backup
// tells om: it names the backup's folder, or none if the backup is in a bucket.
func hasUnknownLocation(backup Server) bool {
	hasKnownFolder := backup.Disks != nil
	isServedByGateway := backup.Condition == Good
	return !hasKnownFolder && !isServedByGateway
}

func (x *index) where(matches func(Server) bool) (servers []int) {
	for i, s := range x.Servers {
		if matches(s) {
			servers = append(servers, i)
		}
	}
	return servers
}

// named returns the servers that a name refers to, as indexes into x.Servers. The name may be a server's own id,
// address or host name, or the name of its machine.
func (x *index) named(name string) []int {
	matches := func(other string) bool { return other != "" && strings.EqualFold(other, name) }
	// A server without a configured machine name is recognized by the kernel that it shares with other servers.
	bootIDs := x.bootIDsOfMachine(matches)

	return x.where(func(server Server) bool {
		isOnMachine := matches(server.Machine) || bootIDs[server.BootID]
		return isOnMachine || slices.ContainsFunc(server.Names, matches)
	})
}

// bootIDsOfMachine returns the boot ids that identify the machine whose name matches. All processes on one kernel have
// the same boot id.
func (x *index) bootIDsOfMachine(matches func(machine string) bool) map[string]bool {
	bootIDs := map[string]bool{}
	for _, server := range x.Servers {
		if server.BootID != "" && matches(server.Machine) {
			bootIDs[server.BootID] = true
		}
	}

	// Docker containers share a kernel, but may be configured as different machines. So a boot id is ambiguous while a
	// server of another machine is running with it.
	for _, server := range x.Servers {
		isOnOtherMachine := server.Machine != "" && !matches(server.Machine)
		if isOnOtherMachine && server.Condition != Gone {
			delete(bootIDs, server.BootID)
		}
	}
	return bootIDs
}

// onDisk returns the servers that use a disk, as indexes into x.Servers; a server may appear more than once. The disk
// is named by a folder: "/mnt/a" on all machines, or "host1:/mnt/a" on one. Any other form of name yields nil.
func (x *index) onDisk(name string) []int {
	if path.IsAbs(name) {
		allServers := x.where(func(Server) bool { return true })
		return x.serversLostWithFolder(allServers, name)
	}
	if host, folder, ok := strings.Cut(name, ":/"); ok {
		return x.serversLostWithFolder(x.named(host), "/"+folder)
	}
	return nil
}

// serversLostWithFolder returns the servers that are affected if an operator removes the disk that holds a folder. It
// looks for the folder only on the candidates. Servers are indexes into x.Servers, and the result may have duplicates.
func (x *index) serversLostWithFolder(candidates []int, folder string) (servers []int) {
	// Find the servers that keep data in or below the folder, and note the file systems of that data.
	prefix := strings.TrimSuffix(path.Clean(folder), "/") + "/"
	var fileSystems []string
	for _, i := range candidates {
		for _, dir := range x.Servers[i].Disks {
			if strings.HasPrefix(path.Clean(dir.Path)+"/", prefix) {
				servers = append(servers, i)
				fileSystems = append(fileSystems, fileSystemKeys(x.Servers[i], dir)...) // none if it is unknown
			}
		}
	}

	// Other servers may use the same disk under another path.
	return append(servers, x.serversOnFileSystems(fileSystems)...)
}

// serversOnFileSystems returns the servers that keep data on any of the file systems, as indexes into x.Servers.
func (x *index) serversOnFileSystems(fileSystems []string) (servers []int) {
	for i, server := range x.Servers {
		for _, fileSystem := range allFileSystemKeys(server) {
			if slices.Contains(fileSystems, fileSystem) {
				servers = append(servers, i)
				break
			}
		}
	}
	return servers
}
