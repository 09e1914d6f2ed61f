// This file resolves the arguments of "ozone admin ok-to-stop". An ambiguous name selects everything that it matches.

package safety

import (
	"path"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// resolve returns the servers that would stop or lose a disk.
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
	return append(servers, x.backupLostWith(servers)...), nil
}

// backupLostWith returns the backup from which a restore is reading, if it may share a disk with a datanode among
// servers. Until a gateway serves the backup, it may be on any disk. The argument and the result are positions in
// x.Servers.
func (x *index) backupLostWith(servers []int) []int {
	return x.where(func(backup Server) bool {
		if backup.Kind != Backup {
			return false
		}
		unlocated := backup.Condition != Good && backup.Disks == nil
		return slices.ContainsFunc(servers, func(i int) bool {
			mayShareDisk := unlocated || x.disks[i] == x.disks[x.positions[backup.ID]]
			return x.Servers[i].Kind == Datanode && mayShareDisk
		})
	})
}

func (x *index) where(matches func(Server) bool) (servers []int) {
	for i, s := range x.Servers {
		if matches(s) {
			servers = append(servers, i)
		}
	}
	return servers
}

// named returns the servers with a name, and those on the machine with that name.
//
// Not every server has a machine name configured. A machine name therefore applies to all servers on the
// same kernel, unless these servers report different machine names, as they do in Docker containers.
func (x *index) named(name string) []int {
	isName := func(other string) bool { return other != "" && strings.EqualFold(other, name) }
	hasThisName := map[string]bool{}          // by boot id: a server on that kernel has this machine name
	hasOtherName := map[string]bool{"": true} // by boot id too; an unknown boot id proves nothing
	for _, s := range x.Servers {
		if isName(s.Machine) {
			hasThisName[s.BootID] = true
		} else if s.Machine != "" && s.Condition != Gone {
			hasOtherName[s.BootID] = true
		}
	}
	return x.where(func(s Server) bool {
		hasName := slices.ContainsFunc(s.Names, isName) || isName(s.Machine)
		isOnNamedKernel := hasThisName[s.BootID] && !hasOtherName[s.BootID]
		return hasName || isOnNamedKernel
	})
}

// onDisk returns the servers that use a disk. name is a folder: "/mnt/a" on all machines, or "host1:/mnt/a" on one.
// A server uses the disk if it has a directory below that folder, or on the same file system as such a directory.
func (x *index) onDisk(name string) (servers []int) {
	candidates := x.where(func(Server) bool { return true })
	folder := name
	if !path.IsAbs(name) {
		owner, rest, isDisk := strings.Cut(name, ":/")
		if !isDisk {
			return nil
		}
		candidates = x.named(owner)
		folder = "/" + rest
	}
	prefix := strings.TrimSuffix(path.Clean(folder), "/") + "/"
	var fileSystems []string
	for _, i := range candidates {
		for _, d := range x.Servers[i].Disks {
			if strings.HasPrefix(path.Clean(d.Path)+"/", prefix) {
				servers = append(servers, i)
				fileSystems = append(fileSystems, fileSystemKeys(x.Servers[i], d)...)
			}
		}
	}
	sharesFileSystem := func(s Server) bool {
		return slices.ContainsFunc(diskKeys(s), func(key string) bool { return slices.Contains(fileSystems, key) })
	}
	return append(servers, x.where(sharesFileSystem)...)
}
