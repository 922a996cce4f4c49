# Mailquorum: one static library a room (docs/design/house.md), one executable a main file.
#
# Sources are globbed with CONFIGURE_DEPENDS: a new file in a room needs no edit here, and a room that has no
# file yet is left out. Nothing here touches the network.
cmake_minimum_required(VERSION 3.25)
# The version stands only in the first line of debian/changelog. The programs get it from here.
file(STRINGS debian/changelog release LIMIT_COUNT 1)
string(REGEX MATCH "[0-9.]+" release "${release}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS debian/changelog)
project(mailquorum VERSION ${release} LANGUAGES C)
file(CONFIGURE OUTPUT gen/base/version.h CONTENT "#define MAILQUORUM_VERSION \"${release}\"\n")
include(GNUInstallDirs)

# A unit whose condition names a path that is not there does not start, and systemctl calls that a success: better nothing is installed.
install(CODE "if(NOT CMAKE_INSTALL_PREFIX STREQUAL \"${CMAKE_INSTALL_PREFIX}\")
  message(FATAL_ERROR \"The units were configured for the prefix ${CMAKE_INSTALL_PREFIX}, not \${CMAKE_INSTALL_PREFIX}: \"
    \"configure again with -DCMAKE_INSTALL_PREFIX=\${CMAKE_INSTALL_PREFIX}, build, and install without --prefix. Nothing was installed.\")
endif()")

option(MQ_SANITIZE "AddressSanitizer and UndefinedBehaviorSanitizer, no recovery" OFF)
option(MQ_FUZZ "build tests/fuzz/fuzz_*.c with libFuzzer (needs clang)" OFF)
option(MQ_WERROR "a warning is an error" OFF)
option(MQ_TESTS "build tests/ too" ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Debug CACHE STRING "Debug or Release" FORCE)
endif()

find_program(MQ_CCACHE ccache)
if(MQ_CCACHE AND NOT CMAKE_C_COMPILER_LAUNCHER)
  set(CMAKE_C_COMPILER_LAUNCHER ${MQ_CCACHE})
endif()

# ---- the compiler ---------------------------------------------------------------------------------------

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
include(CheckPIESupported)
check_pie_supported(LANGUAGES C)

set(gen ${PROJECT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${gen})

# -iquote, not -I: our folder raft/ must not shadow <raft/...> of the library.
add_compile_options("SHELL:-iquote ${PROJECT_SOURCE_DIR}" "SHELL:-iquote ${gen}")
add_compile_definitions("_GNU_SOURCE=")
add_compile_options(-Wall -Wextra -fno-common -fno-omit-frame-pointer)
set(mq_warnings -Wconversion -Wshadow -Wstrict-prototypes -Wvla -Wpointer-arith)
if(MQ_WERROR)
  add_compile_options(-Werror)
endif()

set(CMAKE_C_FLAGS_DEBUG "-Og -g3")
set(CMAKE_C_FLAGS_RELEASE "-O2 -g")
if(CMAKE_C_COMPILER_ID STREQUAL "Clang")
  set(CMAKE_C_FLAGS_DEBUG "-O1 -g1")
  set(fortify 2)
else()
  set(fortify 3)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=${fortify} -fstack-protector-strong
                      -fstack-clash-protection)
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|amd64")
    add_compile_options(-fcf-protection=full)
  endif()
endif()
add_link_options(-Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack -Wl,--as-needed)

if(MQ_SANITIZE OR MQ_FUZZ)
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all)
  add_link_options(-fsanitize=address,undefined)
  if(CMAKE_C_COMPILER_ID STREQUAL Clang) # it complains of NULL + 0, which C2y allows (WG14 N3322)
    add_compile_options(-fno-sanitize=pointer-overflow)
  endif()
endif()
if(MQ_FUZZ)
  if(NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "MQ_FUZZ needs clang: configure with -DCMAKE_C_COMPILER=clang-14 (preset: fuzz)")
  endif()
  # The fuzzers also count the lines that run. LLVM_PROFILE_FILE names another file for the counts.
  add_compile_options(-fsanitize=fuzzer-no-link -fcoverage-mapping
                      -fprofile-instr-generate=${PROJECT_BINARY_DIR}/last.profraw)
  add_link_options(-fprofile-instr-generate)
endif()

# ---- the libraries we stand on --------------------------------------------------------------------------

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(RAFT IMPORTED_TARGET raft)
if(NOT RAFT_FOUND OR NOT RAFT_VERSION MATCHES "^0\\.22(\\.|$)")
  if(NOT RAFT_FOUND)
    set(RAFT_VERSION "none")
  endif()
  message(FATAL_ERROR
    "Mailquorum needs libraft 0.22.x and pkg-config offers: ${RAFT_VERSION}.\n"
    "Older versions lose acknowledged writes; newer ones change who owns memory under the same soname.\n"
    "What to do: run tools/install-deps.sh build (on Debian 12 it takes libraft-dev alone from "
    "bookworm-backports; Debian 13 has it).")
endif()
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(LMDB REQUIRED IMPORTED_TARGET lmdb)
pkg_check_modules(PROTOBUFC REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(INIH REQUIRED IMPORTED_TARGET inih)
# pkg-config would add libevent, which has all of core and extra a second time.
find_library(EVENT_CORE event_core REQUIRED)
find_library(EVENT_EXTRA event_extra REQUIRED)
find_library(EVENT_OPENSSL event_openssl REQUIRED)
find_library(SPF2 spf2 REQUIRED)
find_program(PROTOC_C protoc-c)
if(NOT PROTOC_C)
  message(FATAL_ERROR "protoc-c is missing. What to do: run tools/install-deps.sh build")
endif()

# ---- rooms ----------------------------------------------------------------------------------------------

# Files that match the patterns, without the main files (*_main.c).
function(mq_sources out)
  file(GLOB found CONFIGURE_DEPENDS ${ARGN})
  list(FILTER found EXCLUDE REGEX "_main\\.c$")
  set(${out} ${found} PARENT_SCOPE)
endfunction()

# target_link_libraries, of those targets that exist.
function(mq_link target)
  foreach(lib ${ARGN})
    if(TARGET ${lib})
      target_link_libraries(${target} PUBLIC ${lib})
    endif()
  endforeach()
endfunction()

# mq_room(NAME PATTERNS a b LINKS x y): a static library, if the room has any source.
function(mq_room name)
  cmake_parse_arguments(room "" "" "PATTERNS;LINKS" ${ARGN})
  mq_sources(files ${room_PATTERNS})
  if(files)
    add_library(${name} STATIC ${files})
    target_compile_options(${name} PRIVATE ${mq_warnings})
    mq_link(${name} ${room_LINKS})
  endif()
endfunction()

# mq_program(NAME MAIN_FILE INTO DIRECTORY LINKS x y): an executable, if its main file exists.
function(mq_program name main)
  cmake_parse_arguments(program "" "INTO" "LINKS" ${ARGN})
  file(GLOB found CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${main})
  if(found)
    add_executable(${name} ${found})
    target_compile_options(${name} PRIVATE ${mq_warnings})
    mq_link(${name} ${program_LINKS})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
    install(TARGETS ${name} RUNTIME DESTINATION ${program_INTO})
  endif()
endfunction()

# proto/X.proto becomes gen/proto/X.pb-c.{h,c}; include it as "proto/X.pb-c.h".
file(GLOB protos CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proto/*.proto)
set(generated)
foreach(proto ${protos})
  get_filename_component(noun ${proto} NAME_WE)
  add_custom_command(
    OUTPUT ${gen}/proto/${noun}.pb-c.c ${gen}/proto/${noun}.pb-c.h
    COMMAND ${PROTOC_C} --proto_path=${PROJECT_SOURCE_DIR} --c_out=${gen} ${proto}
    DEPENDS ${protos}
    COMMENT "protoc-c proto/${noun}.proto"
    VERBATIM)
  list(APPEND generated ${gen}/proto/${noun}.pb-c.c ${gen}/proto/${noun}.pb-c.h)
endforeach()
if(generated)
  add_library(mq_generated STATIC ${generated})
  mq_link(mq_generated PkgConfig::PROTOBUFC)
endif()

mq_room(mq_base PATTERNS base/*.c LINKS Threads::Threads)
mq_room(mq_proto PATTERNS proto/*.c LINKS mq_base mq_generated PkgConfig::PROTOBUFC PkgConfig::OPENSSL)
mq_room(mq_net PATTERNS proto/net/*.c LINKS mq_proto PkgConfig::UV)
mq_room(mq_storage PATTERNS storage/*.c
        LINKS mq_proto mq_generated mq_base PkgConfig::LMDB PkgConfig::XXHASH)
mq_room(mq_raft PATTERNS raft/*.c raft/rules/*.c
        LINKS mq_proto mq_generated mq_base PkgConfig::RAFT PkgConfig::XXHASH)
mq_room(mq_node PATTERNS node/*.c node/*/*.c
        LINKS mq_storage mq_raft mq_net PkgConfig::INIH)
mq_room(mq_mailhost PATTERNS mailhost/*.c mailhost/*/*.c
        LINKS mq_net PkgConfig::XXHASH PkgConfig::ZSTD PkgConfig::ZLIB PkgConfig::JANSSON
              PkgConfig::INIH)
mq_room(mq_ctl PATTERNS ctl/*.c ctl/*/*.c
        LINKS mq_proto mq_generated mq_base PkgConfig::JANSSON PkgConfig::INIH PkgConfig::OPENSSL)
target_link_libraries(mq_ctl PUBLIC ${EVENT_EXTRA} ${EVENT_OPENSSL} ${EVENT_CORE} ${SPF2})
# The assembler puts the files of the console into the program as they are.
file(GLOB console_files ctl/serve/console/*)
set_source_files_properties(ctl/serve/files.c PROPERTIES OBJECT_DEPENDS "${console_files}"
  COMPILE_DEFINITIONS MQ_CONSOLE="${PROJECT_SOURCE_DIR}/ctl/serve/console/")

set(node_libs mq_node mq_storage mq_raft mq_net mq_proto mq_generated mq_base)
mq_program(mailquorumd node/mailquorumd_main.c INTO ${CMAKE_INSTALL_SBINDIR} LINKS ${node_libs})
mq_program(mailfeed mailhost/mailfeed_main.c INTO ${CMAKE_INSTALL_SBINDIR} LINKS mq_mailhost)
mq_program(mailguard mailhost/mailguard_main.c INTO ${CMAKE_INSTALL_SBINDIR} LINKS mq_mailhost)
mq_program(clusterctl ctl/clusterctl_main.c INTO ${CMAKE_INSTALL_BINDIR}
           LINKS mq_ctl mq_proto mq_generated mq_base)
mq_program(mq-replay node/mq_replay_main.c INTO ${CMAKE_INSTALL_SBINDIR} LINKS ${node_libs})
include(packaging/install.cmake)

# ---- manual pages and completion: every program writes its own from its tables ---------------------------

if(NOT MQ_FUZZ AND TARGET clusterctl AND TARGET mailquorumd AND TARGET mailfeed)
  set(man ${PROJECT_BINARY_DIR}/man)
  set(completion ${PROJECT_BINARY_DIR}/completion)
  set(messages_man ${PROJECT_SOURCE_DIR}/docs/messages-man.awk)
  file(MAKE_DIRECTORY ${man} ${completion})
  add_custom_command(
    OUTPUT ${man}/stamp
    COMMAND clusterctl man ${man}
    COMMAND mailquorumd --man > ${man}/mailquorumd.8
    COMMAND mailquorumd --man-config > ${man}/mailquorumd.conf.5
    COMMAND mailfeed --man > ${man}/mailfeed.8
    COMMAND mailfeed --man-config > ${man}/mailfeed.conf.5
    COMMAND mailguard --man > ${man}/mailguard.8
    COMMAND awk -v version=${PROJECT_VERSION} -f ${messages_man} ${PROJECT_SOURCE_DIR}/docs/messages.md
            > ${man}/mailquorum-messages.7
    COMMAND clusterctl completion bash > ${completion}/clusterctl
    COMMAND clusterctl completion zsh > ${completion}/_clusterctl
    COMMAND ${CMAKE_COMMAND} -E touch ${man}/stamp
    DEPENDS clusterctl mailquorumd mailfeed mailguard ${messages_man} ${PROJECT_SOURCE_DIR}/docs/messages.md
    COMMENT "manual pages and completion"
    VERBATIM)
  add_custom_target(pages ALL DEPENDS ${man}/stamp)
  include(GNUInstallDirs)
  foreach(section 1 5 7 8)
    install(DIRECTORY ${man}/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section}
            FILES_MATCHING PATTERN "*.${section}")
  endforeach()
  install(FILES ${completion}/clusterctl DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
  install(FILES ${completion}/_clusterctl DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
endif()

# ---- tests ----------------------------------------------------------------------------------------------

if(NOT MQ_TESTS)
  return()
endif()
enable_testing()

set(all_libs mq_ctl mq_mailhost ${node_libs} PkgConfig::UV PkgConfig::JANSSON PkgConfig::INIH PkgConfig::LMDB
             PkgConfig::RAFT PkgConfig::XXHASH PkgConfig::OPENSSL PkgConfig::PROTOBUFC Threads::Threads)
# What a unit test of a room is linked with: that room and those below. Any other folder gets everything.
set(unit_base mq_base Threads::Threads)
set(unit_proto mq_proto mq_generated ${unit_base})
set(unit_storage mq_storage ${unit_proto} PkgConfig::LMDB PkgConfig::XXHASH)
set(unit_raft mq_raft ${unit_proto} PkgConfig::RAFT PkgConfig::XXHASH)
set(unit_ctl mq_ctl ${unit_proto})

# tests/lib: what tests share. It may use any room; only what a test calls is linked into it.
mq_room(mq_testlib PATTERNS tests/lib/*.c LINKS mq_generated mq_base)

function(mq_test_program name file)
  add_executable(${name} ${file})
  target_compile_options(${name} PRIVATE ${mq_warnings})
  mq_link(${name} mq_testlib ${ARGN})
endfunction()

# Tests whose memory runs out (tests/lib/scarce.h).
set(scarce_tests test_env_pages test_scarce_memory)

file(GLOB unit_tests CONFIGURE_DEPENDS tests/unit/*/test_*.c)
foreach(file ${unit_tests})
  get_filename_component(name ${file} NAME_WE)
  get_filename_component(folder ${file} DIRECTORY)
  get_filename_component(room ${folder} NAME)
  if(room STREQUAL "sim")
    continue()
  elseif(DEFINED unit_${room})
    mq_test_program(${name} ${file} ${unit_${room}})
  else()
    mq_test_program(${name} ${file} ${all_libs})
  endif()
  if(name IN_LIST scarce_tests)
    target_link_options(${name} PRIVATE LINKER:--wrap=malloc,--wrap=calloc)
  endif()
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS "unit;${room}" TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()

# The next release, for tests of upgrades: one object differs (proto/level.h). next/mailquorumd is
# its daemon. test_recorded_next shows that it applies the older levels as this release does.
add_library(next_release OBJECT proto/level.c)
target_compile_definitions(next_release PRIVATE RELEASE_LEVEL=FEATURE_LEVEL_TEST)
mq_link(next_release mq_generated)
mq_test_program(mailquorumd_next node/mailquorumd_main.c next_release ${node_libs})
set_target_properties(mailquorumd_next PROPERTIES OUTPUT_NAME mailquorumd
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/next)
mq_test_program(test_recorded_next tests/unit/storage/test_recorded.c next_release ${unit_storage})
add_test(NAME test_recorded_next COMMAND test_recorded_next)
set_tests_properties(test_recorded_next PROPERTIES LABELS "unit;storage" TIMEOUT 300)

mq_link(test_request next_release)

foreach(name test_deletion_filter test_recorded test_recorded_next test_rights test_text test_log_line test_screen test_words)
  target_compile_definitions(${name} PRIVATE MQ_SOURCE="${PROJECT_SOURCE_DIR}")
endforeach()

# tests/sim: X_main.c is an executable X, linked with the other files of the folder as objects (they replace
# pwrite and its like for LMDB, so they must never be picked from an archive by accident).
mq_sources(sim_files tests/sim/*.c)
file(GLOB sim_mains CONFIGURE_DEPENDS tests/sim/*_main.c)
file(GLOB sim_tests CONFIGURE_DEPENDS tests/unit/sim/test_*.c)
foreach(file ${sim_mains} ${sim_tests})
  get_filename_component(name ${file} NAME_WE)
  string(REGEX REPLACE "_main$" "" name ${name})
  mq_test_program(${name} ${file} ${all_libs})
  target_sources(${name} PRIVATE ${sim_files})
  if(name MATCHES "^test_")
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES LABELS "unit;sim" TIMEOUT 300 SKIP_RETURN_CODE 77)
  endif()
endforeach()

# One executable a file: measurements, and helpers of the system tests.
file(GLOB tools CONFIGURE_DEPENDS tests/bench/*.c tests/tools/*.c)
foreach(file ${tools})
  get_filename_component(name ${file} NAME_WE)
  mq_test_program(${name} ${file} ${all_libs})
endforeach()
target_compile_definitions(evil PRIVATE MQ_SOURCE="${PROJECT_SOURCE_DIR}")
target_link_options(poisoned PRIVATE -Wl,--wrap=apply_dict)

# Without MQ_FUZZ nothing guides a fuzzer, but it can replay its corpus.
if(MQ_FUZZ OR (MQ_SANITIZE AND CMAKE_C_COMPILER_ID STREQUAL "Clang"))
  add_custom_target(fuzzers)
  file(GLOB fuzzers CONFIGURE_DEPENDS tests/fuzz/fuzz_*.c)
  foreach(file ${fuzzers})
    get_filename_component(name ${file} NAME_WE)
    mq_test_program(${name} ${file} ${all_libs})
    target_compile_definitions(${name} PRIVATE MQ_FUZZ) # check.h
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${name})
  endforeach()
endif()

file(GLOB house_tests CONFIGURE_DEPENDS tests/house/*.sh tests/house/*.py)
find_program(MQ_CLANG_FORMAT clang-format-14)
if(NOT MQ_CLANG_FORMAT)
  list(FILTER house_tests EXCLUDE REGEX "/format\\.sh$")
endif()
foreach(file ${house_tests})
  get_filename_component(name ${file} NAME_WE)
  add_test(NAME house_${name} COMMAND ${file} ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  set_tests_properties(house_${name} PROPERTIES LABELS house TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
# `./test.sh quick` leaves out the slow ones.
set_tests_properties(house_analyser house_shellcheck PROPERTIES LABELS lint TIMEOUT 900)
