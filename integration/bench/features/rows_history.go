package features

import (
	"cmp"
	"time"
)

// historyRows time undo, snapshots and forks. Without them, a user keeps a copy of the bucket with mc.
func historyRows() []row {
	objects := linear(20_000, "objects")
	tenChanges := inOrder(fill, bySide(command("ozone sh snapshot create /s3v/$bucket before"), fillCopy), changeTen)
	return []row{
		newRow("undo-deletions", objects, "our DeleteObjects",
			fill, bySide(inOrder(undoesDeletions, isStored), inOrder(timed(deleteContent), isGone))),
		newRow("undo-ten-changes", flat(10_000, "objects"), realMC, tenChanges, timed(commands(
			"ozone undo $bucket --at before --exact --yes",
			"mc mirror -q --overwrite s/$bucket-copy s/$bucket")), isStored),
		newRow("snapshot-diff", flat(10_000, "objects"), realMC, tenChanges, repeated(commands(
			"ozone sh snapshot diff /s3v/$bucket before", "mc diff s/$bucket-copy s/$bucket")), prints(key(0))),
		newRow("fork", linear(3000, "objects"), realMC, fill, timed(bySide(
			command("ozone sh bucket fork /s3v/$bucket /s3v/$bucket-copy"),
			inOrder(command("mc mb s/$bucket-copy"), command("mc mirror -q s/$bucket s/$bucket-copy")))), isCopied),
		newRow("purge-history", objects, realMC, fill, bySide(purges,
			timed(command("mc rm -r --force s/$bucket/top/"))), isGone),
	}
}

// inCopy runs a step in the bucket $bucket-copy.
func (t *trial) inCopy(s step) error {
	second := *t
	second.bucket += "-copy"
	return s(&second)
}

func fillCopy(t *trial) error { return cmp.Or(t.put(t.bucket+"-copy", nil), t.inCopy(fill)) }
func isCopied(t *trial) error { return t.inCopy(isStored) }

// changeTen gives ten objects another size, so that a listing shows whether they were restored.
func changeTen(t *trial) error {
	return t.each(10, func(i int) error { return t.put(t.path(i*t.n/10), []byte("changed")) })
}

// deleteForUndo deletes the content, and returns the command that brings it back.
func (t *trial) deleteForUndo() (undo string, err error) {
	at := time.Now().Truncate(time.Second).Add(time.Second) // the command takes whole seconds
	time.Sleep(time.Until(at))
	return "ozone undo $bucket --yes --at " + at.UTC().Format(time.RFC3339), deleteContent(t)
}

func undoesDeletions(t *trial) error {
	undo, err := t.deleteForUndo()
	if err != nil {
		return err
	}
	return timed(command(undo))(t)
}

// purges ends with an undo, which must find nothing to bring back.
func purges(t *trial) error {
	undo, err := t.deleteForUndo()
	if err != nil {
		return err
	}
	err = timed(command("ozone sh bucket purge-history /s3v/$bucket --yes"))(t)
	_ = t.run(undo) // it may refuse a time without history
	return err
}
