package guides

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestEverySecretCanBeChanged changes all secrets of the production server. The old ones must then be useless, and
// the server and its backup must still have the user and the encrypted object.
func TestEverySecretCanBeChanged(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "openssl")
	t.Run("master key in a variable", func(t *testing.T) {
		changeEverySecret(t, section(t, "guides/encryption.md", "Create the master key"))
	})
	const besideTheData = "```sh" + `
OZONE_SSE_KEYS="k1:$(openssl rand -base64 32)"
systemctl stop ozone
for disk in /mnt/disk[1-4]; do
  printf '%s\n' '# note: a comment is no key' "$OZONE_SSE_KEYS" > $disk/sse.key && chmod 600 $disk/sse.key
done
`
	const start = "systemctl start ozone\n```\n"
	t.Run("master key beside the data", func(t *testing.T) { changeEverySecret(t, besideTheData+start) })
	t.Run("master key in both places", func(t *testing.T) {
		changeEverySecret(t, besideTheData+`echo "OZONE_SSE_KEYS=\"$OZONE_SSE_KEYS\"" >> /etc/ozone/ozone.env`+"\n"+start)
	})
}

// changeEverySecret follows the guide on the production server. The text createKey gives the server a master key, and
// leaves that key in $OZONE_SSE_KEYS.
func changeEverySecret(t *testing.T, createKey string) {
	t.Parallel()
	repository := strings.Replace(ozonetest.Start(t).Endpoint(), "//", "//key:secret@", 1)
	r := newTutorialReader(t)
	r.do("MC_HOST_other=" + repository + " ozone mc mb other/backups")
	r.follow("tutorials/production.md")
	r.followText(createKey)
	r.do(`until ozone mc encrypt set sse-s3 store/photos; do sleep 0.2; done
		echo confidential | ozone mc pipe app/photos/encrypted.txt
		mkdir ~/old && cp /mnt/disk1/{admin.key,om/secret.key} ~/old
		echo "$OZONE_SSE_KEYS" > ~/old/sse.key && unset OZONE_SSE_KEYS`)
	r.follow("guides/secrets.md")
	r.do(`refused() { if "$@"; then exit 1; fi; }
		until ozone mc ls store; do sleep 0.2; done # only the new certificate is trusted
		ozone mc cat app/photos/encrypted.txt | grep confidential
		refused grep -Ff <(cat ~/old/*) /mnt/disk[1-4]/{*.key*,om/*.key*} /etc/ozone/ozone.env
		refused env MC_HOST_old=https://admin:password-1@localhost:9000 ozone mc ls old
		refused env OZONE_ADMIN_KEY_FILE=$HOME/old/admin.key ozone admin status
		refused env OZONE_BACKUP_PASSWORD=a-long-backup-password ozone backup verify "$OZONE_BACKUP_TO"
		until ozone admin status | grep 'needed by no object.*they are kept until'; do sleep 0.2; done
		systemctl stop ozone
		ozone backup verify "$OZONE_BACKUP_TO"
		ozone backup restore "$OZONE_BACKUP_TO" /tmp/trial
		in_background ozone ozone server /tmp/trial --address 127.0.0.1:9100
		ozone mc cat trial/photos/encrypted.txt | grep confidential`)
	r.run("https://KEY:SECRET@backup.example.com", repository, "127.0.0.1:9100", r.address())
}

// vaultChapter is the heading at which the guide to encryption begins to need Vault.
const vaultChapter = "Keep keys in Vault"

func TestVaultGuide(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("bao"); err != nil {
		t.Skip("OpenBao (bao) is not in PATH")
	}
	r := newTutorialReader(t)
	r.do("export VAULT_TOKEN=root VAULT_ADDR=http://" + r.address())
	r.port() // OpenBao also listens on the next port
	r.do(`in_background bao bao server -dev -dev-root-token-id=root -dev-listen-address=${VAULT_ADDR#http://}
		until bao secrets list | grep ^secret/; do sleep 0.2; done
		export MINIO_ROOT_USER=minioadmin MINIO_ROOT_PASSWORD=minioadmin
		export MC_HOST_s3=http://minioadmin:minioadmin@127.0.0.1:9000
		write_objects() {
			ozone mc mb s3/photos
			ozone mc encrypt set sse-kms main s3/photos
			echo first | ozone mc pipe s3/photos/a
			ozone sh snapshot create /s3v/photos monday
			echo second | ozone mc pipe s3/photos/a
		}
		await_status() { until ozone admin status | grep "$1"; do sleep 0.5; done; }`)
	r.followText(chapters(t, "guides/encryption.md", vaultChapter, ""))
	r.do(`ozone mc cat s3/photos/a | grep second
		ozone sh key cp /s3v/photos .snapshot/monday/a old
		ozone mc cat s3/photos/old | grep first
		bao token lookup $(cat /etc/ozone/vault-token) | grep last_renewal
		bao token revoke $(cat /etc/ozone/vault-token)
		if ozone mc cat s3/photos/a; then exit 1; fi
		await_status '403 for transit/decrypt/s3-main: .*permission denied'
		bao token create -policy=s3 -ttl=4s -explicit-max-ttl=6s -field=token > /etc/ozone/vault-token
		await_status 'the token in .* expires at\|the token cannot be renewed'`)
	const rotate = "bao write -f transit/keys/s3-main/rotate"
	r.run("ozone server ~/data", "in_background ozone ozone server ~/data --address $S3_ADDRESS",
		rotate, "write_objects; "+rotate)
}
