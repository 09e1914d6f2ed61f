package usertext

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// Mark is the byte order mark of UTF-8.
const Mark = "\uFEFF"

// maxSecret is the size of the largest secret, in bytes. Tokens are the longest ones.
const maxSecret = bufio.MaxScanTokenSize

// reference matches a variable that nothing has replaced, and what a setting would replace, such as ${env.NAME}.
var reference = regexp.MustCompile(`^\$\{[^{}]*\}$|\$\{[^{}]*\.[^{}]*\}`)

// Trim removes what copying and saving add around a value: white space, and the mark that "$(cat FILE)" leaves in.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || string(r) == Mark })
}

// Secret returns the password, key or token that text stands for, without what Trim removes. It refuses what
// cannot be typed at a prompt or put into a variable or a setting, because such a secret would work in one place only.
// The errors do not contain the text.
func Secret(text string) (string, error) {
	secret := Trim(text)
	switch {
	case !utf8.ValidString(secret) || strings.Contains(secret, "\x00"):
		return "", errors.New("the text is not UTF-8: save it with that encoding")
	case strings.ContainsAny(secret, "\r\n"):
		return "", errors.New("the text has more than one line")
	case strings.ContainsFunc(secret, unicode.IsControl) || strings.Contains(secret, Mark):
		return "", errors.New("the text contains a tab or another control character")
	case reference.MatchString(secret):
		return "", errors.New("the text has ${...}, which is not replaced here: write the value itself")
	}
	return secret, nil
}

// ReadSecretFile returns the Secret in a file.
func ReadSecretFile(path string) (string, error) {
	text, err := ReadFile(path, maxSecret)
	if err != nil {
		return "", err
	}
	secret, err := Secret(string(text))
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return secret, nil
}

// ReadSecrets reads one line of standard input for each name, such as "new password", and returns each as a Secret.
// None is empty. If in is a terminal, it asks on prompts, and what the user types is not shown.
func ReadSecrets(in io.Reader, prompts io.Writer, names ...string) ([]string, error) {
	fd, isTerminal := terminal(in)
	lines := bufio.NewScanner(NewReader(in))
	var secrets []string
	for i, name := range names {
		var line []byte
		var err error
		if isTerminal {
			fmt.Fprintf(prompts, "Enter the %s: ", name)
			line, err = term.ReadPassword(fd)
			fmt.Fprintln(prompts)
		} else {
			lines.Scan()
			line, err = lines.Bytes(), lines.Err()
		}
		if errors.Is(err, bufio.ErrTooLong) {
			err = fmt.Errorf("the line is longer than the limit of %d KiB", maxSecret>>10)
		}
		secret := ""
		if err == nil {
			secret, err = Secret(string(line))
		}
		if err == nil && secret == "" {
			err = errors.New("the line is missing or empty")
		}
		if err != nil {
			return nil, fmt.Errorf("the %s in line %d of standard input: %w", name, i+1, err)
		}
		secrets = append(secrets, secret)
	}
	return secrets, nil
}

// ReadNewSecret is ReadSecrets for a secret that is being chosen. A terminal asks twice, because a typing error would
// go unseen.
func ReadNewSecret(in io.Reader, prompts io.Writer, name string) (string, error) {
	names := []string{name}
	if _, ok := terminal(in); ok {
		names = append(names, name+" again")
	}
	secrets, err := ReadSecrets(in, prompts, names...)
	if err != nil {
		return "", err
	}
	if secrets[0] != secrets[len(secrets)-1] {
		return "", errors.New("the two entries differ, so nothing was changed")
	}
	return secrets[0], nil
}
