package files

import (
	"bufio"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
)

// CopyLog copies a stream of a stored log, from its oldest rotated part on, with a prefix before each
// line. Unless tail is zero, it copies only so many last lines.
func (c *Client) CopyLog(ctx context.Context, tree Tree, stream, prefix string, tail int, out io.Writer) error {
	age := func(e Entry) int { n, _ := strconv.Atoi(strings.TrimPrefix(e.Path, stream+".")); return n }
	parts := slices.DeleteFunc(slices.Clone(tree.Entries), func(e Entry) bool { return !strings.HasPrefix(e.Path, stream) })
	slices.SortFunc(parts, func(a, b Entry) int { return age(b) - age(a) })
	var readers []io.Reader
	for _, e := range parts {
		r, err := c.Open(ctx, e.Ref)
		if err != nil {
			return err
		}
		defer r.Close()
		readers = append(readers, r)
	}
	all := bufio.NewReader(io.MultiReader(readers...))
	if prefix == "" && tail == 0 {
		_, err := all.WriteTo(out)
		return err
	}
	var last []string
	for {
		line, err := all.ReadString('\n')
		if err != nil && err != io.EOF {
			return err
		}
		if line != "" && prefix != "" {
			line = prefix + strings.TrimSuffix(line, "\n") + "\n"
		}
		if line != "" {
			last = append(last, line)
		}
		if tail != 0 {
			last = last[max(len(last)-max(tail, 0), 0):]
		}
		if tail == 0 || err != nil {
			if _, failed := io.WriteString(out, strings.Join(last, "")); failed != nil || err != nil {
				return failed
			}
			last = nil
		}
	}
}
