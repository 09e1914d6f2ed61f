package status

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func missingObjects(f *Facts) *ompb.Problem {
	if len(f.Missing) == 0 {
		return nil
	}
	title := plural(len(f.Missing), "object") + " cannot be read"
	if f.MoreMissing {
		title = fmt.Sprintf("More than %d objects cannot be read", len(f.Missing))
	}
	advice := f.bringBack() + "If the disks are lost, restore the objects from a copy or delete them; " +
		`"ozone admin container report" lists all of them.`
	if f.allWork() {
		advice = "Restore the objects from a copy, or delete them. If a disk was taken away, bring it back instead. " +
			`"ozone admin container report" lists all of the objects.`
	}
	if f.Space.Versioned {
		advice += " In a bucket with versioning, only the id from that report deletes the lost version: " +
			`"ozone mc rm --version-id ID ALIAS/BUCKET/KEY".`
	}
	if slices.ContainsFunc(f.Jobs, func(j *ompb.JobStatus) bool { return j.Job == ompb.BackupJob }) {
		advice = "Delete none of these objects yet: the store fetches them from its backup, normally within minutes. " +
			"That needs a working backup and room for the objects. If either was lacking, the next attempt can take " +
			"over an hour. The rest applies to objects that stay unreadable, or that the backup leaves out. " + advice
	}
	if f.Backup.GetLacking() && f.Backup.Restore != nil {
		advice += " If the restore has met damaged files, put good copies of them into the backup " +
			"(docs/reference/backup.md)."
	}
	return problem("objects-unreadable", ompb.Problem_ERROR, title,
		"No reachable "+f.holder()+" has all of their data.", advice, f.Missing)
}

func missingPastVersions(f *Facts) *ompb.Problem {
	if len(f.MissingPast) == 0 {
		return nil
	}
	return problem("history-unreadable", ompb.Problem_ERROR,
		"Data in the undo history, in snapshots or in unfinished uploads cannot be read",
		"No reachable "+f.holder()+" has all data of an earlier version or a part of these keys. "+
			"Their other versions may be intact.",
		"If a "+f.holder()+" is missing, bring it back. Otherwise this message ends when the lost versions leave "+
			"the undo window and the snapshots, or their uploads are aborted. A purge ends it sooner, but also "+
			"erases all intact history under the prefix: read docs/guides/check.md first. "+
			`"ozone admin container report" lists all affected keys.`, f.MissingPast)
}

// namesLostData reports whether another problem already names what cannot be read. Lost history must not hide an
// outage of datanodes.
func (f *Facts) namesLostData() bool {
	return len(f.Missing) > 0 || (len(f.MissingPast) > 0 && f.allWork())
}

func lostContainers(f *Facts) *ompb.Problem {
	n := f.Containers[string(evaluation.Missing)] + f.Containers[string(evaluation.Unhealthy)]
	if !f.Judged || n == 0 || f.namesLostData() {
		return nil
	}
	return ofContainers("containers-unreadable", ompb.Problem_ERROR, n, "container", "without a good copy",
		"The objects in them may be unreadable.", f.adviceForContainers())
}

// adviceForContainers says what to do about containers that cannot be read.
func (f *Facts) adviceForContainers() string {
	advice := f.bringBack() + `"ozone admin container report" shows which containers are affected.`
	if f.allWork() {
		advice += ` The store repairs what it can, and "ozone admin check" names the objects that are damaged. ` +
			"A repair needs room for a copy of the container: if the disks are nearly full, free space first."
	}
	return advice
}

func contradictedBlocks(f *Facts) *ompb.Problem {
	if len(f.Contradictions) == 0 {
		return nil
	}
	return problem("metadata-contradiction", ompb.Problem_ERROR,
		"The metadata contradicts itself about "+plural(len(f.Contradictions), "block"),
		"The metadata server's records disagree about whether objects use these blocks, "+
			"so the blocks are kept and can still be read. The cause is a bug or damaged metadata.",
		`Keep the present backups of the metadata, run "ozone admin check", and report this as a bug, with the lines `+
			"below.", f.Contradictions)
}

func massChanges(f *Facts) *ompb.Problem {
	return warning("mass-change", "Much of a bucket was deleted or overwritten",
		"This may be an accident or an attack. The old objects are kept only for the undo window.",
		`If it was not intended, run "ozone undo BUCKET", and disable the user's keys if they were stolen. `+
			"Otherwise do nothing, and the next change of this size counts as routine. In both cases, this warning "+
			"ends after an hour. The setting mini.om.mass.change.ignore turns the warning off for a bucket.",
		f.MassChanges)
}

func writable(f *Facts) *ompb.Problem {
	usable, full := 0, 0
	var withoutRoom []string
	for _, n := range f.working() {
		if n.Remaining > 0 && n.Space(f.MinFree).Available(diskspace.Upload) >= 0 {
			usable++
		} else {
			full++
			withoutRoom = append(withoutRoom, workingDisks(n)...)
		}
	}
	gets, accept := english.Plural(f.Replicas, "copy", "copies"), plural(usable, f.holder())
	action := f.choose("Start datanodes, or add new ones.", "Mount or replace lost disks, or add new ones.")
	switch {
	case f.Refusal != nil && (usable >= f.Replicas || (usable >= f.Least && full == 0)):
		return refusedUploads(f, withoutRoom)
	case usable >= f.Replicas:
		return nil
	case usable >= f.Least && full == 0:
		return problem("writes-degraded", ompb.Problem_WARNING, "New objects get too few copies",
			fmt.Sprintf("Each object should get %s, but only %s can accept data.", gets, accept),
			action+" The missing copies are made then.", nil)
	case usable+full >= f.Replicas && f.Freeing:
		return problem("writes-wait-for-space", ompb.Problem_WARNING, "Writes wait for space",
			"The disks are full, and the space of deleted objects is being freed.", "Wait some seconds.", nil)
	case usable+full >= f.Replicas:
		action = f.makeRoom()
		if f.Balancing {
			action = "The balancer is moving data to emptier disks, which may make room within minutes. " +
				"If the store stays full: " + action
		}
		return problem("store-full", ompb.Problem_ERROR, "The store is full",
			fmt.Sprintf("Too few %ss have room for %s of an object. ", f.holder(), gets)+
				"Uploads fail once the space that was already assigned to them is used. Objects can still be read.",
			action, withoutRoom)
	}
	accept = "only " + accept
	if usable == 0 {
		accept = "no " + f.holder()
	}
	return problem("safe-mode", ompb.Problem_ERROR, "New objects cannot be stored",
		fmt.Sprintf("The store is in safe mode: each object should get %s, but %s can accept data.", gets, accept),
		action, nil)
}

// refusedUploads reports that uploads fail although enough datanodes have room for the copies of an object. These
// datanodes may be on one machine, or too few for the parity of the scheme.
func refusedUploads(f *Facts, withoutRoom []string) *ompb.Problem {
	meaning := fmt.Sprintf("Uploads fail: %s.", ozerr.ToProto(f.Refusal).GetMessage())
	if errors.Is(f.Refusal, ozerr.DiskFull) {
		return problem("store-full", ompb.Problem_ERROR, "The store is full", meaning, f.makeRoom(), withoutRoom)
	}
	action := f.choose(`Start the machines that are down, and mount their disks. "ozone admin datanode recommission `+
		`HOST" puts a machine back into service.`, "Mount or replace lost disks, or add new ones.")
	return problem("safe-mode", ompb.Problem_ERROR, "New objects cannot be stored", meaning, action, nil)
}

// workingDisks describes the disks of a datanode that have not failed.
func workingDisks(n fleet.Status) (disks []string) {
	for _, d := range n.Disks {
		if !d.Failed {
			disks = append(disks, d.Path+" on "+n.Node.GetHost())
		}
	}
	return disks
}

func shardsWithoutSpare(f *Facts) *ompb.Problem {
	n := f.Encoding.GetWithoutSpare() + f.Encoding.GetWaitingFor()[string(evaluation.ForDatanodes)]
	if !f.Judged || n == 0 {
		return nil
	}
	meaning := "Each copy or shard needs a disk of its own. " +
		"Repairs, removals and conversions to the scheme of a bucket wait for a disk with free space."
	short := f.shortfalls()
	if len(short) > 0 {
		meaning += " They do not all fit, so they stop before they take the space for uploads."
	}
	p := problem("no-spare-disk", ompb.Problem_WARNING, plural(int(n), "container")+" without a spare disk", meaning,
		f.bringBack()+"If a disk has failed, replace the disk. Otherwise free space, or add a disk"+
			f.choose(", on a machine and in a rack with few shards. ", ". ")+
			"To go on with fewer, choose a smaller scheme; auto does so after "+
			f.choose(`"ozone admin datanode decommission".`, `"ozone admin disk remove".`), short)
	p.Count = n
	return p
}

func exposedShards(f *Facts) *ompb.Problem {
	n := f.Encoding.GetExposed()
	if !f.Judged || n == 0 {
		return nil
	}
	e := f.Encoding
	all := e.Replicated.GetContainers() + e.Waiting.GetContainers() + e.Encoded.GetContainers() +
		e.Degraded.GetContainers()
	return ofContainers("shards-concentrated", ompb.Problem_WARNING, n, "container",
		fmt.Sprintf("of %d not spread yet", max(all, n)),
		"One machine or rack has all copies of these, or more shards than may be lost. "+
			"While it is down, objects cannot be read.",
		"Wait while this number falls: the data move by themselves. If it stays, too few other disks have room. "+
			"Add machines or racks, or choose the scheme auto.")
}
