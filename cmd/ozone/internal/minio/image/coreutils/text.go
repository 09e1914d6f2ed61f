package coreutils

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// withInput returns a program that reads one file, or standard input.
func withInput(run func(in *bufio.Reader) error) func([]string) error {
	return func(args []string) error {
		if len(args) > 1 {
			return errUsage
		}
		if len(args) == 0 || args[0] == "-" {
			return run(bufio.NewReader(os.Stdin))
		}
		in, err := os.Open(args[0])
		if err != nil {
			return err
		}
		return run(bufio.NewReader(in))
	}
}

// withLines returns a program that prints the lines of its input as change returns them. Lines have no newline.
func withLines(change func(lines []string) ([]string, error)) func([]string) error {
	return withInput(func(in *bufio.Reader) error {
		text, err := io.ReadAll(in)
		if err != nil || len(text) == 0 {
			return err
		}
		lines, err := change(strings.Split(strings.TrimSuffix(string(text), "\n"), "\n"))
		if err != nil {
			return err
		}
		_, err = fmt.Println(strings.Join(lines, "\n"))
		return err
	})
}

func head(f *pflag.FlagSet) func([]string) error {
	lines := f.UintP("lines", "n", 10, "")
	size := f.Uint32P("bytes", "c", 0, "")
	return withInput(func(in *bufio.Reader) (err error) {
		if f.Changed("bytes") {
			_, err = io.Copy(os.Stdout, io.LimitReader(in, int64(*size)))
			return err
		}
		for range *lines {
			line, err := in.ReadString('\n')
			fmt.Print(line) // a last line without a newline comes together with io.EOF
			if err == io.EOF {
				return nil
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// tail prints the last lines of its input. With -f and a file, it then keeps printing what is appended.
func tail(f *pflag.FlagSet) func([]string) error {
	count := f.StringP("lines", "n", "10", "")
	follow := f.BoolP("follow", "f", false, "")
	f.BoolVarP(follow, "retry", "F", false, "")
	return withInput(func(in *bufio.Reader) error {
		n, invalid := strconv.Atoi(strings.TrimPrefix(*count, "-"))
		text, err := io.ReadAll(in)
		if err := cmp.Or(invalid, err); err != nil {
			return err
		}
		lines := slices.Collect(bytes.Lines(text))
		first := len(lines) - n
		if strings.HasPrefix(*count, "+") { // "-n +3" begins with the third line
			first = n - 1
		}
		first = min(max(first, 0), len(lines))
		_, err = os.Stdout.Write(bytes.Join(lines[first:], nil))

		followsFile := *follow && f.NArg() > 0
		for followsFile && err == nil {
			_, err = io.Copy(os.Stdout, in)
			time.Sleep(time.Second)
		}
		return err
	})
}

// cut prints the selected fields (-f) or characters (-c) of each line.
func cut(f *pflag.FlagSet) func([]string) error {
	delimiter := f.StringP("delimiter", "d", "\t", "")
	fields := f.StringP("fields", "f", "", "")
	characters := f.StringP("characters", "c", "", "")
	return withLines(func(lines []string) ([]string, error) {
		selected, err := parseRanges(*fields + *characters) // only one of the two is given
		if err != nil {
			return nil, err
		}
		if *characters != "" {
			*delimiter = "" // splits after each character
		}
		for i, line := range lines {
			if strings.Contains(line, *delimiter) { // other lines stay as they are
				var kept []string
				for j, part := range strings.Split(line, *delimiter) {
					if selected(j + 1) { // cut counts from 1
						kept = append(kept, part)
					}
				}
				lines[i] = strings.Join(kept, *delimiter)
			}
		}
		return lines, nil
	})
}

// parseRanges parses a list such as 1,3-4,7- and returns a function that reports whether a number is in it. A range
// without a start begins at 1, and one without an end has no limit.
func parseRanges(list string) (selected func(n int) bool, err error) {
	var ranges [][2]int
	for item := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(item, "-")
		to = cmp.Or(to, strconv.Itoa(math.MaxInt))
		if !isRange {
			to = from
		}
		first, err := strconv.Atoi(cmp.Or(from, "1"))
		if err != nil {
			return nil, err
		}
		last, err := strconv.Atoi(to)
		if err != nil {
			return nil, err
		}
		ranges = append(ranges, [2]int{first, last})
	}
	return func(n int) bool {
		return slices.ContainsFunc(ranges, func(r [2]int) bool { return r[0] <= n && n <= r[1] })
	}, nil
}

// sortLines implements sort. With -n, it compares the numbers at the start of the lines.
func sortLines(f *pflag.FlagSet) func([]string) error {
	numeric := f.BoolP("numeric-sort", "n", false, "")
	reverse := f.BoolP("reverse", "r", false, "")
	unique := f.BoolP("unique", "u", false, "")
	start := regexp.MustCompile(`^-?\d*\.?\d*`)
	number := func(line string) float64 {
		n, _ := strconv.ParseFloat(start.FindString(strings.TrimSpace(line)), 64) // other lines count as 0
		return n
	}
	return withLines(func(lines []string) ([]string, error) {
		compare := strings.Compare
		if *numeric {
			compare = func(a, b string) int { return cmp.Compare(number(a), number(b)) }
		}
		if *unique {
			// The sort is stable so that, of lines with the same number, the first in the input stays.
			slices.SortStableFunc(lines, compare)
			lines = slices.CompactFunc(lines, func(a, b string) bool { return compare(a, b) == 0 })
		}
		// Lines with the same number are ordered by their text.
		slices.SortFunc(lines, func(a, b string) int { return cmp.Or(compare(a, b), strings.Compare(a, b)) })
		if *reverse {
			slices.Reverse(lines)
		}
		return lines, nil
	})
}

func tee(f *pflag.FlagSet) func([]string) error {
	appends := f.BoolP("append", "a", false, "")
	return func(names []string) error {
		mode := os.O_TRUNC
		all := []io.Writer{os.Stdout}
		if *appends {
			mode = os.O_APPEND
		}
		for _, name := range names {
			file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|mode, 0o666)
			if err != nil {
				return err
			}
			all = append(all, file)
		}
		_, err := io.Copy(io.MultiWriter(all...), os.Stdin)
		return err
	}
}

// wc counts lines (-l), words (-w) or bytes (-c). It needs exactly one of these options, as scripts use it.
func wc(f *pflag.FlagSet) func([]string) error {
	lines := f.BoolP("lines", "l", false, "")
	words := f.BoolP("words", "w", false, "")
	f.BoolP("bytes", "c", false, "")
	return withInput(func(in *bufio.Reader) error {
		if f.NFlag() != 1 {
			return errUsage
		}
		text, err := io.ReadAll(in)
		n := len(text)
		if *lines {
			n = bytes.Count(text, []byte("\n"))
		} else if *words {
			n = len(bytes.Fields(text))
		}
		countAndFiles := append([]string{strconv.Itoa(n)}, f.Args()...)
		fmt.Println(strings.Join(countAndFiles, " ")) // after an error, this counts what could be read
		return err
	})
}

// tr replaces each byte of the first set with the byte at the same position in the second set, or with -d deletes it.
// -c takes all bytes that are not in the first set. -s reduces each run of a byte of the last set to one byte.
func tr(f *pflag.FlagSet) func([]string) error {
	deletes := f.BoolP("delete", "d", false, "")
	complement := f.BoolP("complement", "c", false, "")
	squeezes := f.BoolP("squeeze-repeats", "s", false, "")
	return func(sets []string) error {
		minSets := 2
		if *deletes || *squeezes {
			minSets = 1
		}
		isWrongCount := len(sets) < minSets || len(sets) > 2
		if isWrongCount || sets[len(sets)-1] == "" {
			return errUsage
		}

		from, to := expandSets(sets, *complement) // with a single set, to equals from
		in := bufio.NewReader(os.Stdin)
		out := bufio.NewWriter(os.Stdout)
		last := -1 // the previous byte of the output; none yet
		for {
			c, err := in.ReadByte()
			if err == io.EOF {
				return out.Flush()
			} else if err != nil {
				return errors.Join(err, out.Flush())
			}
			// If the first set repeats a byte, the last occurrence wins: "tr aa xy" turns a into y.
			if i := bytes.LastIndexByte(from, c); i >= 0 {
				if *deletes {
					continue
				}
				c = to[min(i, len(to)-1)] // a shorter second set is padded with its last byte
			}
			repeatsLast := int(c) == last
			maySqueeze := *squeezes && repeatsLast
			isSqueezed := maySqueeze && slices.Contains(to, c)
			if !isSqueezed {
				_ = out.WriteByte(c) // Flush returns the error
			}
			last = int(c)
		}
	}
}

// expandSets returns the bytes that tr replaces, and their replacements. With complement, from has all bytes outside of
// the first set. With a single set, each byte is its own replacement.
func expandSets(sets []string, complement bool) (from, to []byte) {
	first := expandSet(sets[0])
	from = first
	if complement {
		from = bytesWhere(func(c byte) bool { return !slices.Contains(first, c) })
	}
	if len(sets) == 1 {
		return from, from
	}
	return from, expandSet(sets[1])
}

// expandSet lists the bytes that an argument of the tr command stands for. The argument may contain escapes such as \n,
// ranges such as a-z, and classes such as [:upper:].
func expandSet(set string) (all []byte) {
	set = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\0`, "\x00").Replace(set)
	classRangeOrCharacter := regexp.MustCompile(`(?s)\[:[a-z]+:\]|.-.|.`)
	for _, item := range classRangeOrCharacter.FindAllString(set, -1) {
		// Package regexp knows the same classes, written as [[:upper:]]. So an item is a valid class if it looks like
		// one and compiles. For other items, the compiled expression is not used.
		class, err := regexp.Compile("[" + item + "]")
		isClass := strings.HasPrefix(item, "[:") && err == nil
		isRange := len(item) == len("a-z") && item[1] == '-'
		if isClass {
			all = append(all, bytesWhere(func(c byte) bool { return class.Match([]byte{c}) })...)
		} else if isRange {
			all = append(all, bytesWhere(func(c byte) bool { return item[0] <= c && c <= item[2] })...)
		} else {
			all = append(all, item...)
		}
	}
	return all
}

func bytesWhere(wanted func(byte) bool) (all []byte) {
	for c := range 256 {
		if wanted(byte(c)) {
			all = append(all, byte(c))
		}
	}
	return all
}
