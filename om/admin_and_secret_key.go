package om

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/om/secrets"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// secretKeyName is the name of the file with the secret key, which encrypts S3 secrets, in the metadata directory.
const secretKeyName = "secret.key"

// newKeyFiles holds the paths of the key files that this process has generated, possibly because the real
// keys were lost. A path is "" if its file already existed or its key has been verified.
type newKeyFiles struct{ admin, secret string }

// openKeyFiles loads the two keys of secure mode, the admin key and the secret key, and generates them if their files
// are missing. In any mode, it remembers the content of the SSE key file, so that scrubFiles can detect damage later.
func (s *Server) openKeyFiles() error {
	if err := s.rememberKeyFile(s.cfg.SSEKeyFile); err != nil {
		return err
	}
	if !s.cfg.Secure {
		return nil
	}
	if err := s.loadAdminKey(); err != nil {
		return fmt.Errorf("om: admin key: %w", err)
	}

	// There are several secret keys while the key is being rotated. The first one encrypts, the others only decrypt.
	keys, err := s.secretKeys()
	if err != nil {
		return fmt.Errorf("om: secret key: %w", err)
	}
	s.rawSecretKeys = slices.Concat(keys...)
	s.secrets.Sealer, err = secrets.NewSealer(keys[0], keys[1:]...)
	return err
}

// loadAdminKey reads the admin key into s.adminKey, and generates the key if its file is missing.
//
// Generating a key is right for a new cluster, but wrong if the file was merely lost. So the path of a generated file
// is noted in s.newKeyFiles, and checkKeyFiles later finds out which is the case.
func (s *Server) loadAdminKey() error {
	key, generatedFile, err := readKeyFile(s, s.cfg.AdminKeyFile, adminkey.FileName, keyfile.LoadOrCreate)
	s.adminKey = key
	s.newKeyFiles.admin = generatedFile
	if err != nil {
		return err
	}
	if len(s.cfg.Peers) > 1 {
		// A group needs no such check: peers connect only with the right key, so winning an election proves the key.
		s.newKeyFiles.admin = ""
	}
	return nil
}

func (s *Server) secretKeys() (keys [][]byte, err error) {
	if s.cfg.SecretKey != "" {
		return keyfile.ParseList(s.cfg.SecretKey)
	}
	keys, s.newKeyFiles.secret, err = readKeyFile(s, s.cfg.SecretKeyFile, secretKeyName, keyfile.LoadOrCreateList)
	return keys, err
}

// readKeyFile loads a key from configuredPath, or, if that is "", from defaultName in the metadata directory.
//
// If the file is missing, loadOrCreate generates a key, and generatedFile is the path of the new file. The caller needs
// that path to remove the file again if the cluster turns out to have a different key.
func readKeyFile[Key any](s *Server, configuredPath, defaultName string,
	loadOrCreate func(string) (Key, bool, error)) (key Key, generatedFile string, err error) {
	path := cmp.Or(configuredPath, filepath.Join(s.cfg.Dir, defaultName))
	key, wasGenerated, err := loadOrCreate(path)
	if wasGenerated {
		generatedFile = path
		s.log.Info().Str("file", path).Msg("created a new key file; keep a copy in a safe place, and keep it secret")
	}
	if err != nil {
		return key, generatedFile, err
	}

	// Keep the file's content in memory, so that later checks of the store can detect damage to the file.
	err = s.rememberKeyFile(path)
	return key, generatedFile, err
}

// checkKeyFiles returns an error if this om's admin key or secret key is not the key that the cluster has used so far.
// The tables must be up to date.
func (s *Server) checkKeyFiles() error {
	if !s.cfg.Secure {
		return nil
	}
	return s.node.View(func(tx *table.Txn) error {
		// om generates a key whenever a key file is missing at its start. After a failed check, the generated files are
		// removed, so that the operator can put the real ones back.
		if err := s.checkAdminKeyNotLost(tx); err != nil {
			return errors.Join(err, s.dropNewKeyFiles())
		}
		if err := s.checkSecretKeyMatches(tx); err != nil {
			return errors.Join(err, s.dropNewKeyFiles())
		}

		s.newKeyFiles = newKeyFiles{} // the keys are right, so their files must never be removed
		return tx.Err()
	})
}

// checkAdminKeyNotLost returns an error if this process has generated an admin key for a cluster that already had one.
func (s *Server) checkAdminKeyNotLost(tx *table.Txn) error {
	generatedFile := s.newKeyFiles.admin
	if generatedFile == "" {
		return nil
	}
	// Keys for block tokens exist only once the cluster has run in secure mode, which requires an admin key.
	hadAdminKey := len(state.TokenKeys(tx)) > 0
	if !hadAdminKey {
		return nil
	}
	return fmt.Errorf("the admin key %s is missing: put a copy there, every other server has one; if there is none, "+
		"put a new admin key on all servers (openssl rand -hex 32)", generatedFile)
}

// checkSecretKeyMatches returns an error if the stored S3 secrets are encrypted with a key that this om lacks, unless
// the operator has declared that key lost.
func (s *Server) checkSecretKeyMatches(tx *table.Txn) error {
	missingKeyID := s.secrets.Sealer.MissingSecretKey(tx, s.cfg.LostSecretKeys)
	if missingKeyID == "" {
		return nil
	}

	keySource := cmp.Or(s.cfg.SecretKeyFile, filepath.Join(s.cfg.Dir, secretKeyName))
	if s.cfg.SecretKey != "" { // the key comes from this setting instead of a file
		keySource = "ozone.om.s3.secret.key"
	}
	return fmt.Errorf("the S3 secrets of all users are encrypted with another secret key than the "+
		"one in %s: put the old %s there; if it is lost for good, set ozone.om.s3.secret.key.lost=%s and give "+
		"all users new secrets (docs/reference/security.md)", keySource, secretKeyName, missingKeyID)
}

// dropNewKeyFiles removes the key files that this process has generated, after they have turned out to be wrong.
func (s *Server) dropNewKeyFiles() (err error) {
	for _, file := range []string{s.newKeyFiles.admin, s.newKeyFiles.secret} {
		if file != "" {
			err = errors.Join(err, os.Remove(file))
		}
	}
	s.newKeyFiles = newKeyFiles{}
	return err
}
