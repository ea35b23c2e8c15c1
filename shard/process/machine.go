package process

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// machineMemory is the memory of the machine in bytes, or 0. Reserved huge pages do not count,
// because only programs that ask for them get them.
func machineMemory(root fs.FS) int64 {
	return (sumOfFields(root, "proc/meminfo", "MemTotal:") - sumOfFields(root, "proc/meminfo", "Hugetlb:")) << 10
}

// boundMemory is the memory of the NUMA nodes that the process may use, or 0 if it may use all. Its
// cgroup can bind it, and so can a policy, as numactl and systemd set it.
func boundMemory(root fs.FS) (sum int64) {
	all := numbersIn(textOf(root, "sys/devices/system/node/has_memory"))
	if len(all) < 2 {
		return 0
	}
	usable := slices.Clone(all)
	for _, list := range []string{wordAfter(textOf(root, "proc/self/status"), "Mems_allowed_list:"), boundByPolicy(root)} {
		if allowed := numbersIn(list); len(allowed) > 0 {
			usable = slices.DeleteFunc(usable, func(node int) bool { return !slices.Contains(allowed, node) })
		}
	}
	if len(usable) == len(all) {
		return 0
	}
	for _, node := range usable {
		sum += numaMemory(root, node)
	}
	return sum
}

// boundByPolicy returns the list of NUMA nodes in the policy of the process, if that binds it. It
// reads only the first mapping, because the kernel walks the pages of each one that it shows.
func boundByPolicy(root fs.FS) string {
	f, err := root.Open("proc/self/numa_maps")
	if err != nil {
		return ""
	}
	defer f.Close()
	var address, policy string
	_, _ = fmt.Fscan(f, &address, &policy) // then it has none
	mode, list, _ := strings.Cut(policy, ":")
	if !strings.HasPrefix(mode, "bind") { // flags can follow
		return ""
	}
	return list
}

// numaMemory is [machineMemory] for one NUMA node.
func numaMemory(root fs.FS, node int) int64 {
	dir := fmt.Sprint("sys/devices/system/node/node", node)
	kiB, _ := strconv.ParseInt(wordAfter(textOf(root, dir+"/meminfo"), "MemTotal:"), 10, 64)
	pools, _ := fs.Glob(root, dir+"/hugepages/hugepages-*kB")
	for _, pool := range pools {
		var pageKiB int64
		_, _ = fmt.Sscanf(path.Base(pool), "hugepages-%dkB", &pageKiB)
		kiB -= pageKiB * numberIn(root, pool+"/nr_hugepages")
	}
	return kiB << 10
}

// machineProcessors counts the processors of the machine, also those that this process may not use.
// It is 0 if the system does not say.
func machineProcessors(root fs.FS) int {
	return len(numbersIn(textOf(root, "sys/devices/system/cpu/online")))
}

// PossibleProcessors counts the processors that the machine could have. The kernel's maps have a
// row for each.
func PossibleProcessors() int {
	return max(len(numbersIn(textOf(os.DirFS("/"), "sys/devices/system/cpu/possible"))), runtime.NumCPU())
}

// textOf returns the text of a file, or "".
func textOf(root fs.FS, file string) string {
	b, _ := fs.ReadFile(root, file)
	return strings.TrimSpace(string(b))
}

// numberIn returns the only number in a file, or 0.
func numberIn(root fs.FS, file string) int64 {
	n, _ := strconv.ParseInt(textOf(root, file), 10, 64)
	return n
}

// wordAfter returns the word that follows another one in a text, or "".
func wordAfter(text, name string) string {
	_, rest, _ := strings.Cut(text, name)
	for word := range strings.FieldsSeq(rest) {
		return word
	}
	return ""
}

// numbersIn returns the numbers of a list such as 0-3,5.
func numbersIn(list string) (numbers []int) {
	for part := range strings.SplitSeq(list, ",") {
		var first, last int
		if found, _ := fmt.Sscanf(part, "%d-%d", &first, &last); found == 0 {
			continue
		}
		for n := first; n <= max(first, last); n++ {
			numbers = append(numbers, n)
		}
	}
	return numbers
}
