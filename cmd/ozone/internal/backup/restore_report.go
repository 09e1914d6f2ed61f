package backup

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// describe says what was restored.
func (r *restoring) describe(point *backup.Loaded, result restore.Result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Restored the metadata of %s: %s, and %s of data in the backup.\n", timeOf(point.Point),
		english.Plural(int(result.Objects), "version", ""), humanize.IBytes(result.Bytes))
	if len(result.Excluded) > 0 {
		fmt.Fprintf(&b, "These buckets are empty, because the backup has left them out (mini.backup.exclude): %s\n",
			strings.Join(result.Excluded, ", "))
	}
	if result.Lacking > 0 {
		fmt.Fprintf(&b, "%s missing. \"ozone admin container report\" will list the objects.\n",
			english.Plural(int(result.Lacking), "block is", "blocks are"))
	}
	if len(result.MissingKeys) > 0 {
		fmt.Fprintf(&b, "Some objects cannot be read without these encryption keys: %s.\n",
			strings.Join(result.MissingKeys, ", "))
	}
	if len(result.RedundancyChanged) > 0 && len(r.folders) == 1 {
		b.WriteString("With one folder, all objects have a single copy.\n")
	} else if len(result.RedundancyChanged) > 0 {
		fmt.Fprintf(&b, "There are too few disks for the redundancy of these buckets, so they get the default: %s\n",
			strings.Join(result.RedundancyChanged[:min(len(result.RedundancyChanged), 20)], " "))
	}
	if result.SingleCopies {
		b.WriteString("Some buckets have one copy. For more, run: " +
			"ozone sh bucket set-replication-config /s3v/BUCKET -t EC -r auto\n")
	}
	if result.FractionOfFreeSpace > 1 {
		fmt.Fprintf(&b, "These disks are too small for more than a trial: the data with their redundancy need "+
			"%.0f %% of the free space.\n", 100*result.FractionOfFreeSpace)
	}
	return b.String()
}

// explain prints what was restored, and what to do next. folderArgs are the folders as the user has typed them.
func (r *restoring) explain(repo *backend.Backend, point *backup.Loaded, result restore.Result,
	folderArgs []string) error {
	wasAttacked := !r.Attacked.IsZero()

	var b strings.Builder
	b.WriteString(r.describe(point, result))
	if baseOf(point).EncryptionKeys == nil {
		b.WriteString(
			"This restore point has no keys for server-side encryption. If the store had any, name them again.\n")
	}
	b.WriteString(aboutRootKeys(result.IAM.RootKeys(), wasAttacked))
	b.WriteString(whatToBring(result.IAM.ExpectsHTTPS()))
	b.WriteString(r.startInstructions(repo, point, folderArgs))
	b.WriteString("\nThe store is a trial, which reads its objects from the backup. When you have checked it, and\n" +
		"the original is gone for good, run \"ozone backup resume\".\n")
	if wasAttacked {
		b.WriteString("Do not back up to this repository again, because the attacker may know its password.\n")
	}
	return r.Printf("%s", b.String())
}

// startInstructions tells the user how to start the restored store. The suggested command repeats folderArgs, the
// folders as they were typed, such as /disk{1...6}. r.folders is the expanded list.
func (r *restoring) startInstructions(repo *backend.Backend, point *backup.Loaded, folderArgs []string) string {
	variables := r.backupVariables(repo.String())
	if r.isForCluster() {
		return r.howToStartCluster(variables, point)
	}
	// "ozone local run" is meant for a store without authentication in a single folder.
	hadAuthentication := baseOf(point).Secure // recorded in the full backup on which the point builds
	if !hadAuthentication && len(r.folders) <= 1 {
		return howToStart(variables, "local run --data-dir", folderArgs[:1]) +
			"\nThat accepts any access key. For a server with authentication, set MINIO_ROOT_USER and " +
			"MINIO_ROOT_PASSWORD,\nand write \"server\" in place of \"local run --data-dir\".\n"
	}

	// Any other store is started with "ozone server", which takes root's credentials from the environment.
	return "Set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD again.\n" + howToStart(variables, "server", folderArgs)
}

// backupVariables returns the environment variables, as NAME=VALUE, that the user should set so that the restored store
// finds the backup at address.
func (r *restoring) backupVariables(address string) []string {
	if scheme, rest, isURL := strings.Cut(address, "://"); isURL {
		address = scheme + "://KEY:SECRET@" + rest // placeholders for the user to fill in
	}
	if wasAttacked := !r.Attacked.IsZero(); wasAttacked {
		// The attacker may know the backup's password, so the store must not write there again. Clear OZONE_BACKUP_TO,
		// in case it is still set in the user's shell.
		return []string{"OZONE_BACKUP_TO=", "OZONE_BACKUP_FROM=" + cli.ShellWord(address)}
	}
	return []string{"OZONE_BACKUP_TO=" + cli.ShellWord(address)}
}

// howToStartCluster says in which order the servers of a restored cluster start, and which settings and keys they need.
func (r *restoring) howToStartCluster(variables []string, point *backup.Loaded) string {
	base := baseOf(point)
	advice := fmt.Sprintf("Start this metadata server, then empty datanodes and other metadata servers, "+
		"and gateways with\n\n  OZONE_BACKUP_PASSWORD\n  %s\n", strings.Join(variables, "\n  "))
	if base.EncryptionKeys != nil {
		advice += fmt.Sprintf("  ozone.s3g.sse.key.file: a copy of %s\n", filepath.Join(r.OMDir, disks.SSEKey))
	}
	if base.Secure {
		advice += "\nThe metadata server creates a new admin.key for all servers. " +
			"Other metadata servers also need its secret.key.\n"
	}
	return advice
}

// howToStart returns the advice to start the store with "ozone COMMAND FOLDERS". The folders are quoted for the shell.
// Otherwise a path with a space would become two other folders, and the command would start an empty store there.
func howToStart(variables []string, command string, folders []string) string {
	for _, folder := range folders {
		command += " " + cli.ShellWord(folder)
	}
	return fmt.Sprintf("Start the store, with OZONE_BACKUP_PASSWORD still set:\n\n  %s ozone %s\n",
		strings.Join(variables, " "), command)
}
