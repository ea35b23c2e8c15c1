-- One script in each line. Redis must give the same reply. Errors are compared by their codes.
-- conversions
return {1, 2.9, -2.9, 'a', true, false, {}, {ok='fine'}, {1, {2}}, nil, 3}
return {KEYS[1], ARGV[1], ARGV[2], #KEYS, #ARGV}
return {{double=3.5}, {map={a=1}}, {set={a=true}}, {big_number='1\r\n2'}, {verbatim_string={format='md', string='x'}}}
redis.setresp(3) return {true, false}
return {redis.error_reply('MY text'), redis.error_reply('word'), redis.error_reply('-A b'), redis.status_reply('a\nb')}
return {redis.call('echo', 0.1), redis.call('echo', 2^53), redis.call('echo', 1e17), redis.call('echo', -1/0), redis.call('echo', 1e6)}
return {redis.pcall(), redis.pcall('echo', {}), pcall(redis.call)}
redis.call('del', 'h') redis.call('hset', 'h', 'a', 1) return {redis.call('hgetall', 'h'), redis.call('hmget', 'h', 'x', 'a'), redis.call('type', 'h').ok}
redis.setresp(3) return {redis.call('hgetall', 'h').map.a, type(redis.call('get', 'none')), redis.call('hgetall', 'none')}
redis.setresp(3) redis.call('sadd', 's', 'a') redis.call('zadd', 'z', 1.5, 'a') return {redis.call('smembers', 's'), redis.call('zscore', 'z', 'a')}
return {redis.pcall('incr', 'h'), redis.pcall('get'), {err = redis.pcall('nothing').err:match('[^:]*')}, redis.pcall('blpop', 'l', 0), redis.pcall('multi'), redis.pcall('eval', '', 0)}
return {redis.call('ping'), #redis.call('time'), redis.call('select', 0)}
redis.call('set', 'before', 1) redis.call('incr', 'h')
return redis.call('get', 'before')
redis.call('set', 'e', 1) redis.call('expire', 'e', 100) return {redis.call('incr', 'e'), redis.call('ttl', 'e'), redis.call('del', 'e'), redis.call('exists', 'e')}
error({err='MY text'})
return +
return redis.sha1hex('a')
-- the language
local a, b = 1, 2 a, b = b, a return {a, b}
local a, b, c = 1, 2, 3 a, b, c = c, a + b, a return {a, b, c}
local t, i = {1, 2}, 1 t[1], t[2] = t[2], t[1] i, t[i] = 2, 9 t[i], i = 7, 1 return {t, i}
local a, b, t = 1, 2, {} a, b = unpack({5}) t.x, t.y = unpack({3, 4}) return {a, b == nil, t.x, t.y}
local a = 1 a = a + 1, a + 5 return a
local n = 0 local function f() n = n + 1 end pcall(error, 'x') f() return n
local g pcall(function() local n = 5 g = function() return n end error('x') end) pcall(math.max, 1, 2, 3) return g()
return {xpcall(function() error('x', 0) end, function(e) return e .. 'y' end)}
return {pcall(pcall, function(...) return ... end, 1, 2)}
return {{pcall(error, 'x')}, {pcall(function() error('100%') end)}, (pcall(nil)), (pcall(string.rep))}
local function f() return 'a', 'b' end local function g(...) return 1 .. ... end return {f() .. f(), g(2, 3), ('a' .. 'b') .. 'c'}
local t = setmetatable({}, {__concat = function(a, b) return type(a) .. type(b) end}) return {'a' .. 'b' .. t, t .. 1 .. 2}
local s = 'a' s = 'b' .. s .. s s = s .. s local function f(p) p = p .. 'x' .. p return p end return f(s)
local function f(a, b) b = (tostring(a) .. b) a = (tostring(b)) return {a, b} end return f(1, 2)
local a, b = 1 .. 2 local c = a and a .. 'x' or 'y' return {a, b == nil, c}
return 'a' .. nil
return {1/3 .. '', 0.1 + 0.2 .. '', tostring(1e15), tostring(123456789012345), tostring(1e-5), tostring(math.huge), 1700000000123 .. ''}
return {tonumber('1e3'), tonumber(' 0x1F '), tonumber('010'), tonumber('z', 36), tonumber('') == nil, tonumber('1_0') == nil, tonumber(false) == nil}
return {010, '10' + 1, -5 % 3, 5 % -3, 2^10, -'2', math.floor('3.5'), math.max('3', 2), math.fmod(-5, 3)}
local a = '010' return {a + 0, a * 2, -a, math.floor(a)}
local n = 0 for i = 1, ARGV[1] do n = n + i end for i = '3', '1', '-1' do n = n + i end return n
local t = {} for i = 1, 3 do t[i] = function() return i end end return {t[1](), t[3]()}
local t, i = {}, 0 while true do i = i + 1 local j = i t[i] = function() return j end if i == 2 then break end end local k = 9 return {t[1](), t[2]()}
local x = 1 local x = function() return x end return x()
local t = {1} t = {t, t[1]} local a = false a = not a and 5 or a return {t, a}
local t = {f = 1, unpack({1, 2})} local u = {7, x = unpack({1, 2})} return {t, u, u.x}
local t = {a=1, b=2, 3} for k in pairs(t) do t[k] = nil end return {next(t) == nil, select('#', nil, nil), select(-1, 1, 2)}
local function f() return 1 + f() end return f()
return {loadstring('return 1 .. 2')(), loadstring('+') == nil}
math.randomseed(5) local a = math.random(1000000) math.randomseed(5) return {a == math.random(1000000), math.random(3, 3)}
local a, b, t = 5, 5, {} a = t.x and 1 b = (t.y or t) and b return {a == nil, b, 0010}
local t, n = {4, 5}, 0 do local a, b, c = 1, 1, 1 end for k in next, t do n = n + k end do local a, b, c = 1, 1, 1 end for k, v in next, t do n = n + v end return n
local f while true do if true then local j = 1 f = function() return j end break end end local a, b, c = 7, 8, 9 return f()
return loadstring('return {' .. ('1,'):rep(50) .. 'x = {}, 2}')()
local function f(...) local a, b = 1, 2 a = (...) return a, b end return {f(7, 8)}
local n = 0 for _, a in ipairs({1, 2}) do if nil then n = 9 end n = n + a end while nil or n < 5 do n = n + 1 end repeat if false then break end n = n + 1 until n > 7 return n
-- tables
local t = {3, 1, 2, 9, 9} t[5] = nil t[4] = nil table.sort(t) table.insert(t, 7) table.insert(t, 1, 8) return {table.remove(t), table.remove(t, 2), t}
local t = {'a', 'c', 'b'} table.sort(t, function(a, b) return a > b end) return {table.concat(t, 1), table.concat(t, '', 2, 3), table.getn(t), unpack(t, '2')}
return {table.remove({}) == nil, table.concat({0.5, 1/3}, ','), unpack({[0]=1, 2}, 0, 1)}
-- strings
return {('abc'):sub(-2), ('abc'):sub(0, -5), ('abc'):sub('2', 9), ('a\255é'):upper(), ('AZ['):lower(), ('ab'):rep(2), ('ab'):reverse(), ('abc'):byte()}
return string.format('%d %5.2f %s %s %x %05d %-4s| %g %g %e %q %c %% %.2s %3s %i %u', '12', 1/3, 1/3, 'é', 255, -42, 'a', 1/3, 1e20, 1.5, 'a"\n', 200, 'abc', 'é', 3.9, 3)
return string.format('%d')
return {{('a.b'):find('.', 1, true)}, {('abc'):find('', 10)}, {('k=v'):find('(%w)=(%w)')}, {('abc'):find('b', -1) == nil}, {('abc'):match('()b()')}}
return {(' a b '):match('^%s*(.-)%s*$'), ('f(a(b))c'):match('%b()'), ('THE (q) x'):match('%f[%l]%a+'), ('xabab'):match('(ab)%1'), ('a]-'):match('[]-]+'), ('a1_'):match('[^%d_a-c]') == nil}
return {{('abc'):gsub('', '-')}, {('abc'):gsub('%w', '%0%1%%', 2)}, {('abc'):gsub('b*', 'x')}, {('aa'):gsub('^a', 'b')}, {('a b'):gsub('%a', {a=1})}, {('ab'):gsub('(a)(b?)', function(a, b) return b .. a end)}}
local t = {} for k, v in ('a=1,b=22'):gmatch('(%a+)=(%d+)') do t[#t+1] = v .. k end for s in ('a,,b'):gmatch('[^,]*') do t[#t+1] = s end return t
local s, t = '', {} for i = 0, 255 do s = s .. string.char(i) end for c in ('acdlpsuwxzAW.'):gmatch('.') do t[#t+1] = s:gsub('%' .. c, '') end return t
local t = {} for i, p in ipairs({'%', '[a', '(a', 'a)', '%1', '%b', '%fa'}) do t[i] = pcall(string.match, 'a', p) end return t
-- libraries
return {bit.tobit(2^32 + 5), bit.bnot(0), bit.band(0xff, 0x0f, 7), bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-16, 2), bit.ror(1, 1), bit.rol(3, 33), bit.bswap(1), bit.tohex(255, -4), bit.tohex(-1)}
return cjson.encode({1, 1/3, 'a/"\n\1\127\255', {}, {a={true, cjson.null}}, {[3]=1}, {[1.5]=1}})
return cjson.encode(cjson.decode(' [1e2, -0.5 , "\\u00e9\\ud83d\\ude00\\n\255 ", null, {"a" : [ ]}, false] '))
local t = {} for i, s in ipairs({'', '[1,]', '{"a"}', '"a', '1 2', '"\\ud83d"', '"\\x"', '{,}', 'nul', ('['):rep(2000)}) do t[i] = pcall(cjson.decode, s) end return t
local t = {} t[1] = t return {(pcall(cjson.encode, t)), (pcall(cjson.encode, {[100]=1})), (pcall(cjson.encode, 1/0)), (pcall(cjson.encode, type))}
return cmsgpack.pack(0, 127, 128, 256, 65536, 2^32, -1, -32, -33, -128, -129, -32769, -2^31 - 1, 0.5, 0.1, 1/0, '', ('x'):rep(32), ('x'):rep(256), {}, {1, {a=true}}, {[2]=false}, nil)
local t = {} for i = 1, 20 do t[i] = (-3)^i end return {cmsgpack.pack(t), cmsgpack.unpack(cmsgpack.pack(t, ('x'):rep(300), {ok='a'}, 2.5))}
return {{cmsgpack.unpack_one('\1\2')}, {cmsgpack.unpack_limit('\1\2\3', 5, 1)}, (pcall(cmsgpack.unpack, '\221\255\255\255\255')), (pcall(cmsgpack.unpack, '\193'))}
return {struct.pack('>hI3<lfd sc2xB', -2, 70000, -5, 1.5, 0.1, 'ab', 'xyz', 200), struct.pack('!4bdh', 1, 2, 3), struct.size('!bdh')}
return {struct.unpack('>hI3<lfxsdLc0', struct.pack('>hI3<lfxsdLc0', -2, 70000, -5, 3, 'ab', 9, 3, 'xyz'))}
return {(pcall(struct.unpack, 'i', 'a')), (pcall(struct.unpack, 's', 'a')), (pcall(struct.pack, 'y', 1)), struct.unpack('B', 'ab', 2)}
-- Sparse integer keys.
local a = {} for i = 1, 20 do a[i] = {[3000000 + i] = true} end return #a
local t = {} t[1000] = 'a' local n = #t table.insert(t, 'b') return {n, t[1], t[1000], #t, table.maxn(t), table.getn(t), rawget(t, 1000)}
local t = {} for i = 5, 1, -1 do t[i] = i end return {#t, t, table.concat(t), cjson.encode(t), cmsgpack.pack(t)}
return {#{[2] = 1}, #{1, nil, 3}, {[3] = 3, [2] = 2, 1}, {[1] = 'a', 'b'}, cjson.encode({[1] = 1, [4] = 4}), unpack({[7] = 7, [8] = 8}, 7, 8)}
local t = setmetatable({[9] = 1}, {__index = setmetatable({[8] = 2}, {__index = function(_, k) return k end})}) return {t[9], t[8], t[7], (('abc'):gsub('()', {[3] = '-'}))}
local n = 0 local t = setmetatable({[9] = 1}, {__newindex = function() n = n + 1 end}) t[9], t[8] = 2, 2 return {n, t[9], t[8]}
local function f(t, k) t = t[k] k = t[k] and t[k] + 1 or t[3] return k, -t[2], not t[9] end return {f({[2] = {[2] = 5}}, 2)}
