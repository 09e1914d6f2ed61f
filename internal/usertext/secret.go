package usertext

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/term"
)

// Mark is the byte order mark of UTF-8.
const Mark = "\uFEFF"

// maxSecret is the size of the largest secret, in bytes. Tokens are the longest ones.
const maxSecret = 64 << 10

// reference matches a variable that nothing has replaced, and what a setting would replace, such as a${env.NAME}.
// A random password may contain ${a}, and a chosen one may begin with $, as $ECRET123 does.
var reference = regexp.MustCompile(`^(\$\{.*\}|\$\(.*\)|\{\{.*\}\}|\{env\..*\}|\$[A-Z]+_[A-Z\d_]+|%[A-Z_]+%)$|` +
	`\$\{env\.|\$\{[^{}]*\.[^{}]*\}`)

// Trim removes what copying and saving add around a value: white space and invisible characters, such as the mark that
// "$(cat FILE)" leaves in.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// Unquote removes a pair of plain quotes around a value, which Docker's environment files and cmd.exe leave in.
func Unquote(text string) string {
	for _, quote := range []string{`"`, `'`} {
		if parts := strings.Split(text, quote); len(parts) == 3 && parts[0] == "" && parts[2] == "" {
			return parts[1]
		}
	}
	return text
}

// Secret returns the password, key or token that text stands for, without what Trim removes. It refuses what
// cannot be typed at a prompt or put into a variable or a setting, because such a secret would work in one place only.
// The errors do not contain the text.
func Secret(text string) (string, error) {
	secret := Trim(text)
	isHidden := func(r rune) bool {
		isJoiner := r == '\u200c' || r == '\u200d' // keyboards have them, for emoji and Persian
		return unicode.IsControl(r) || (unicode.Is(unicode.Cf, r) && !isJoiner)
	}
	switch {
	case !IsText(secret):
		return "", ErrEncoding
	case strings.ContainsAny(secret, "\r\n"):
		return "", errors.New("the text has more than one line")
	case strings.ContainsFunc(secret, isHidden):
		return "", errors.New("the text contains a tab or another control character")
	case Unquote(secret) != secret:
		return "", errors.New("the text is in quotes, which no shell has removed: write it without them")
	case reference.MatchString(secret):
		return "", errors.New("the text has a variable such as ${...}, which is not replaced here: " +
			"write its value, or choose another secret")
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
// None is empty, and no further line may follow. If in is a terminal, it asks on prompts, and hides what is typed.
func ReadSecrets(in io.Reader, prompts io.Writer, names ...string) ([]string, error) {
	fd, isTerminal := terminal(in)
	lines := bufio.NewReaderSize(NewReader(in), maxSecret)
	var secrets []string
	for i, name := range names {
		var line []byte
		var err error
		if isTerminal {
			fmt.Fprintf(prompts, "Enter the %s: ", name)
			line, err = term.ReadPassword(fd)
			fmt.Fprintln(prompts)
		} else if line, err = lines.ReadSlice('\n'); errors.Is(err, io.EOF) {
			err = nil
		} else if errors.Is(err, bufio.ErrBufferFull) {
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
	// Look only at what has come along, because a program may leave the pipe open.
	if rest, _ := lines.Peek(lines.Buffered()); Trim(string(rest)) != "" {
		return nil, fmt.Errorf("standard input has more than the %s: remove comments and other lines",
			strings.Join(names, " and the "))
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
