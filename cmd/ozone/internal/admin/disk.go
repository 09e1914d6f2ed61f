package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// changeTimeout bounds a change of the disks, which may have to wake all of them.
const changeTimeout = 2 * time.Minute

// firstReportTimeout bounds the wait for the datanode of a new disk.
const firstReportTimeout = 10 * time.Second

func newDiskCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("disk", "Manage the disks of a store on one machine",
		`Manage the disks of a store that was started with several folders, while it runs.

  ozone admin disk list
  ozone admin disk add /disk5
  ozone admin disk replace /disk2 /disk6
  ozone admin disk remove /disk3`,
		newDiskListCommand(s),
		newDiskChangeCommand(s, "add <folder>", "Add a disk",
			`Add a disk. New objects use it at once. For a disk that is being removed, the command keeps it in
the store. The other disks remember the folder, so the command line of the server has to change
only if "ozone admin status" says so.

  ozone admin disk add /disk5`,
			func(args []string) (add, remove string) { return args[0], "" }),
		newDiskChangeCommand(s, "replace <old folder> [new folder]", "Replace a disk by another",
			`Replace a disk by the one in the new folder, or by an empty one in the same folder. A disk
that still works is removed only when its data have been moved.

  ozone admin disk replace /disk2
  ozone admin disk replace /disk2 /disk6`,
			func(args []string) (add, remove string) { return args[len(args)-1], args[0] }),
		newDiskChangeCommand(s, "remove <folder>", "Remove a disk without replacing it",
			`Remove a disk without replacing it. A disk that works is removed only when its data have been
moved, which "ozone admin disk list" shows. A lost or read-only disk is listed as leaving until its
data are rebuilt. Keep it until then.

  ozone admin disk remove /disk3`,
			func(args []string) (add, remove string) { return "", args[0] }),
		newDiskRecoverCommand(s))
}

// onThisMachine is like Session.OnCluster. In a cluster, every machine manages its own disks.
func onThisMachine(s *cli.Session,
	f func(context.Context, cli.Cluster, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s.ThisMachine = true
		return s.OnCluster(f)(cmd, args)
	}
}

func newDiskListCommand(s *cli.Session) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the disks, with their state and space",
		Long: `List the disks, with their state and space. METADATA marks those with a copy of the metadata.

  ozone admin disk list`,
		RunE: onThisMachine(s, func(ctx context.Context, c cli.Cluster, _ []string) error {
			status, err := c.Status(ctx)
			switch {
			case err != nil:
				return err
			case len(status.Disks) == 0:
				return ozerr.New(ozerr.NotSupported,
					`this store was not started with several folders; use "ozone admin datanode list"`)
			case asJSON:
				return cli.PrintJSON(s.Out, disksJSONOf(status.Disks))
			}
			return printDisks(s.Out, status)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

type diskJSON struct {
	ID            string `json:"id,omitempty"`
	Path          string `json:"path"`
	State         string `json:"state"`
	Reason        string `json:"reason,omitempty"`
	CapacityBytes uint64 `json:"capacityBytes"`
	UsedBytes     uint64 `json:"usedBytes"`
	FreeBytes     uint64 `json:"freeBytes"`
	Journal       bool   `json:"metadata"`
}

func disksJSONOf(all []client.StoreDisk) (list []diskJSON) {
	for _, d := range all {
		list = append(list, diskJSON(d))
	}
	return list
}

func printDisks(out io.Writer, status client.ClusterStatus) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "FOLDER\tID\tSIZE\tUSED\tFREE\tMETADATA\tSTATE")
	for _, d := range status.Disks {
		space := "-\t-\t-"
		state := d.State
		if d.Reason != "" { // the disk has a fault
			state += ": " + d.Reason
		} else {
			space = humanize.IBytes(d.CapacityBytes) + "\t" + humanize.IBytes(d.UsedBytes) + "\t" +
				humanize.IBytes(d.FreeBytes)
		}
		journal := "-"
		if d.Journal {
			journal = "yes"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", d.Path, cmp.Or(d.ID, "-"), space, journal, state)
	}
	fmt.Fprintf(w, "\nThere is space for %s of objects.\n", humanize.IBytes(status.RoomBytes))
	return w.Flush()
}

// newDiskChangeCommand returns the command "disk add", "disk replace" or "disk remove". pickDisks says which argument
// is the disk to add, and which is the disk to remove. "" stands for none.
func newDiskChangeCommand(s *cli.Session, use, short, long string,
	pickDisks func(args []string) (add, remove string)) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long,
		RunE: onThisMachine(s, func(ctx context.Context, c cli.Cluster, args []string) error {
			ctx, cancel := context.WithTimeout(ctx, changeTimeout)
			defer cancel()
			before, err := c.Status(ctx)
			if err != nil {
				return err
			}

			if err := makeFoldersAbsolute(args, before.Disks); err != nil {
				return err
			}
			add, remove := pickDisks(args)
			if err := c.ChangeDisks(ctx, add, remove, force); err != nil {
				return err
			}
			if add != "" {
				awaitDatanode(ctx, c, add) // so that the next status includes the new disk
			}

			after, err := c.Status(ctx)
			if err != nil {
				return err
			}
			return printDiskChange(s.Out, add, remove, before, after)
		}),
	}
	if cmd.Name() != "remove" { // --force is about the new folder, which only "add" and "replace" have
		cmd.Flags().BoolVar(&force, "force", false, "use the folder even if it has other files, or no disk of its own")
	}
	return cmd
}

// makeFoldersAbsolute replaces the folders in args by their absolute paths, because the server may have another working
// directory. An argument that is the id of a known disk stays as it is.
func makeFoldersAbsolute(args []string, known []client.StoreDisk) error {
	for i, arg := range args {
		isID := slices.ContainsFunc(known, func(disk client.StoreDisk) bool { return disk.ID == arg })
		if isID {
			continue
		}
		dir, err := datafolder.ParseOne(arg)
		if err != nil {
			return cli.Usagef("%v", err)
		}
		args[i] = absolute(dir)
	}
	return nil
}

// printDiskChange prints advice and the new table of disks after a disk was added, removed or both. "" stands for none.
func printDiskChange(out io.Writer, added, removed string, before, after client.ClusterStatus) error {
	hasRemoved := removed != ""
	sizesAreKnown := after.CheckFigures() == nil
	if !hasRemoved && sizesAreKnown {
		// RoomWhenEmptyBytes is the store's total capacity for objects, which a small new disk can actually reduce.
		fmt.Fprint(out, smallDiskWarning(added, before.RoomWhenEmptyBytes, after.RoomWhenEmptyBytes))
	}
	fmt.Fprint(out, unfinishedWork(after, hasRemoved))
	return printDisks(out, after)
}

// awaitDatanode waits until om knows the size of the disk in a folder, so that the usable space includes the disk. A
// failure is not reported, because the disk has been added all the same.
func awaitDatanode(ctx context.Context, c cli.Cluster, folder string) {
	ctx, cancel := context.WithTimeout(ctx, firstReportTimeout)
	defer cancel()
	// The datanode reports its own directory, which is directly below the folder of the disk.
	isAddedDiskWithSize := func(d client.DiskInfo) bool { return filepath.Dir(d.Path) == folder && d.Capacity > 0 }
	hasReported := func(n client.NodeInfo) bool {
		return n.Health == "HEALTHY" && slices.ContainsFunc(n.Disks, isAddedDiskWithSize)
	}
	for {
		nodes, err := c.ListNodes(ctx)
		if err != nil || slices.ContainsFunc(nodes, hasReported) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(50 * time.Millisecond): // om has no notification for this
		}
	}
}

// smallDiskWarning returns a warning if adding the disk in folder has reduced the store's total capacity for objects,
// and otherwise "". For example, if a small disk joins two large mirrored disks, each object needs space on all three,
// and the small disk becomes the limit.
func smallDiskWarning(folder string, oldUsable, newUsable uint64) string {
	tolerance := oldUsable / 10 // both figures are only estimates
	if newUsable >= oldUsable-tolerance {
		return ""
	}
	return fmt.Sprintf("Warning: this disk lowers the usable space from %s to %s in all, because each object now\n"+
		"needs space on more disks. Add a larger disk too, or go back with: ozone admin disk remove %s\n\n",
		humanize.IBytes(oldUsable), humanize.IBytes(newUsable), folder)
}

// unfinishedWork says what goes on after a change of the disks, which the table of the disks does not show.
// removed says that the command has removed or replaced a disk.
func unfinishedWork(status client.ClusterStatus, removed bool) string {
	// Data can be moved off a leaving disk only if the disk still works. The status shows no id for a lost disk.
	isBeingEmptied := func(d client.StoreDisk) bool { return d.State == client.DiskLeaving && d.ID != "" }
	if slices.ContainsFunc(status.Disks, isBeingEmptied) {
		return "Keep a leaving disk until \"ozone admin disk list\" says that it was removed.\n" +
			"That needs space on the other disks: see \"ozone admin status\".\n\n"
	}
	if removed { // no disk is being emptied, so the removed one was lost
		return "The data of a lost disk are rebuilt in the background. Keep the old disk, and take no other disk " +
			"away,\nuntil \"ozone admin status --check\" succeeds.\n\n"
	}
	// Even adding a disk can leave copies missing: a store that grows from two disks to three starts to keep three
	// copies.
	if status.Safety.IncompleteContainers > 0 {
		return "Missing copies are rebuilt in the background. Take no disk away, and keep any old disk,\n" +
			"until \"ozone admin status --check\" succeeds.\n\n"
	}
	return ""
}

func absolute(path string) string {
	abs, _ := filepath.Abs(path) // without a working directory, the server refuses the path
	return cmp.Or(abs, path)
}

func newDiskRecoverCommand(s *cli.Session) *cobra.Command {
	var metadata string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover <folder...>",
		Short: "Recover after half or more of the disks were permanently lost",
		Long: `Let a store start again after half or more of its disks were permanently lost. Give the folders of
all disks that are left, while the server is stopped. If none of them has a copy of the metadata,
--metadata names a directory that "ozone admin om restore" has made from a backup.

  ozone admin disk recover /disk1 /disk2
  ozone admin disk recover /disk5 /disk6 --metadata /tmp/restored`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var o disks.Options
			dirs, err := datafolder.Parse(args...)
			if err != nil {
				return cli.Usagef("%v", err)
			}
			for _, dir := range dirs {
				o.Paths = append(o.Paths, absolute(dir))
			}
			fmt.Fprintf(s.Out, `This gives up all disks of the store except %s.
If the others can be mounted again, do that instead: changes that only they have are lost.
`, strings.Join(o.Paths, " "))
			if !yes && !cli.AskYes(s) {
				return errNotConfirmed
			}
			var lost []string
			err = cli.AsOwner(o.Paths[0], func() (err error) {
				lost, err = disks.Recover(cmd.Context(), o, metadata)
				return err
			})
			if err != nil {
				return err
			}
			fmt.Fprintf(s.Out, "Disks given up: %s (named by the folders where they were last seen). "+
				"Start the server as before; \"ozone admin status\" then says what is missing.\n",
				cmp.Or(strings.Join(lost, " "), "none"))
			return nil
		},
	}
	cli.FolderFlag(cmd.Flags(), &metadata, "metadata", "take the metadata from this restored `directory`")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}
