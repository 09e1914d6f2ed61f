package guides

import (
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// twoSites starts a server with the alias "store". The alias "site2" is another store, at the address $SITE2.
func twoSites(t *testing.T) *tutorialReader {
	t.Parallel()
	data := t.TempDir()
	other := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(data),
		ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "password-2"))
	r := newTutorialReader(t)
	r.do("SITE2=" + strings.TrimPrefix(other.Endpoint(), "http://"))
	key, err := os.ReadFile(data + "/admin.key")
	check(t, err)
	r.do("(umask 077; echo " + strings.TrimSpace(string(key)) + " > site2.key)")
	r.do(`at_site2() { OZONE_ADMIN_KEY_FILE=~/site2.key ozone "$@" --om ` + other.OMAddress() + "; }")
	r.do(`export MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password-1
		export OZONE_SSE_KEYS=k1:$(head -c 32 /dev/urandom | base64)
		in_background ozone ozone server ~/data --address $S3_ADDRESS
		export MC_HOST_store=http://admin:password-1@$S3_ADDRESS MC_HOST_site2=http://admin:password-2@$SITE2`)
	return r
}

// section returns the text of a page from a heading to the next.
func section(t *testing.T, page, heading string) string {
	text, err := os.ReadFile("../../docs/" + page)
	check(t, err)
	_, rest, _ := strings.Cut(string(text), "# "+heading+"\n")
	content, _, _ := strings.Cut(rest, "\n##")
	return content
}

// chapters returns a page from the heading first up to the heading next. An empty heading means the top or the end.
func chapters(t *testing.T, page, first, next string) string {
	t.Helper()
	content, err := os.ReadFile("../../docs/" + page)
	check(t, err)
	text := string(content)
	position := func(heading string) int {
		at := strings.Index(text, "# "+heading+"\n")
		if at < 0 {
			t.Fatalf("%s has no heading %q", page, heading)
		}
		return at
	}
	if first != "" {
		text = text[position(first):]
	}
	if next != "" {
		text = text[:position(next)]
	}
	return text
}

// save writes the examples of a page in one language to a file.
func (r *tutorialReader) save(file, page, language string) {
	r.do("cat > " + file + " <<'END'\n" + codeBlocks(r.t, "../../docs/"+page, language) + "END")
}

func TestPolicyForTheBackup(t *testing.T) {
	testenv.Long(t)
	r := twoSites(t)
	r.save("backup.json", "guides/backup.md", "json")
	r.followText(section(t, "guides/backup.md", "Permissions for the backup bucket"))
	r.do(`ozone mc mb --with-lock site2/backups store/photos
		head -c 20M /dev/urandom | ozone mc pipe store/photos/large
		export OZONE_BACKUP_PASSWORD=a-long-backup-password
		repository=http://backup:SECRET@$SITE2/backups/store1
		ozone backup run --new $repository
		ozone backup verify $repository
		ozone backup restore $repository /tmp/trial
		ozone mc stat $(ozone mc find site2/backups) | grep COMPLIANCE`)
	r.run("SECRET", "a-long-secret")
}

// The key is also changed, as secrets.md says.
func TestPolicyForReplication(t *testing.T) {
	testenv.Long(t)
	r := twoSites(t)
	r.save("replication.json", "guides/replication.md", "json")
	r.followText(section(t, "guides/replication.md", "Permissions at the target"))
	r.do(`ozone mc mb --with-lock site2/photos store/photos
		ozone mc encrypt set sse-s3 store/photos
		echo content > file
		for key in tagged untagged locked deleted purged; do ozone mc cp --tags a=b file store/photos/$key; done
		head -c 20M /dev/urandom | ozone mc pipe store/photos/large
		ozone mc retention set governance 1d store/photos/locked
		ozone replicate add photos http://replicator:SECRET@$SITE2/photos
		ozone replicate wait photos
		ozone mc admin user add site2 successor SECRET
		ozone mc admin policy attach site2 replication --user successor
		ozone replicate add photos http://successor:SECRET@$SITE2/photos --no-rule
		ozone mc admin user remove site2 replicator
		ozone mc tag set store/photos/tagged c=d
		ozone mc tag remove store/photos/untagged
		ozone mc retention set --bypass compliance 2d store/photos/locked
		ozone mc legalhold set store/photos/locked
		ozone mc rm store/photos/deleted
		ozone mc rm --versions --force store/photos/purged
		ozone replicate wait photos
		ozone replicate resync photos
		ozone replicate wait photos`)
	r.run("SECRET", "a-long-secret")
}

func TestCopyNewerObjectsBack(t *testing.T) {
	testenv.Long(t)
	r := twoSites(t)
	r.do(`ozone mc mb --with-lock site2/photos store/photos
		export OZONE_BACKUP_PASSWORD=a-long-backup-password
		ozone replicate add photos $MC_HOST_site2/photos
		echo old | ozone mc pipe store/photos/changed
		ozone backup run --new /tmp/backup
		for key in changed added; do echo newer | ozone mc pipe store/photos/$key; done
		ozone replicate wait photos
		stop_service ozone
		rm -r ~/data
		ozone backup restore /tmp/backup ~/restored
		OZONE_BACKUP_TO=/tmp/backup in_background ozone ozone server ~/restored --address $S3_ADDRESS
		ozone mc cat store/photos/changed | grep old`)
	steps := section(t, "guides/replication.md", "Restoring a store that replicates")
	r.followText(strings.ReplaceAll(steps, "ozone replicate", "at_site2 replicate"))
	r.do("for key in changed added; do ozone mc cat store/photos/$key | grep newer; done")
	r.run("https://KEY:SECRET@site1.example.com", "$MC_HOST_store", "https://site1.example.com", "http://$S3_ADDRESS")
}
