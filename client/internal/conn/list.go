package conn

// callList is a list of calls that allocates nothing. A call is in one list at most.
type callList struct {
	first, last *Call
	len         int
}

func (q *callList) push(k *Call) {
	if q.last == nil {
		q.first = k
	} else {
		q.last.next = k
	}
	k.prev = q.last
	q.last = k
	q.len++
}

func (q *callList) remove(k *Call) {
	if k.prev == nil {
		q.first = k.next
	} else {
		k.prev.next = k.next
	}
	if k.next == nil {
		q.last = k.prev
	} else {
		k.next.prev = k.prev
	}
	k.prev, k.next = nil, nil
	q.len--
}

// pop removes the first call of a list that is not empty.
func (q *callList) pop() *Call {
	k := q.first
	q.remove(k)
	return k
}
